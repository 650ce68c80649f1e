/**
 * Signs a stored rollout again (OPS-16). Any worker can write to the store, so the new order says
 * exactly what a trusted key has said, with the same time: it neither lasts longer nor covers more.
 */
import { orderKeys, readTrustedKeys } from '../../control/signing/key-directory.ts';
import { ClusterTree, provenMembership } from '../../control/signing/membership.ts';
import { OrderSigner } from '../../control/signing/order-signer.ts';
import { dueMsOf } from '../../core/ids.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { RolloutOrder } from '../../schemas/order.ts';
import { readOrders } from '../../worker/agent/orders/grants.ts';
import type { InterruptedRun } from './find-interrupted.ts';
import { withoutInput, type Revival } from './rollout-revival.ts';

/** @throws `rollout.needs-start` unless a trusted key has signed this input; `key.unusable` */
export async function renewedOrders(
  run: InterruptedRun,
  revival: Revival,
  keyDir: string,
): Promise<SignedOrders> {
  const { signed = {} } = revival.request;
  const trusted = orderKeys(await readTrustedKeys(keyDir));
  for (const [name, text] of Object.entries(signed)) {
    const [{ order, key } = {}] = readOrders([text]);
    if (order?.kind !== 'rollout' || !trusted.includes(key ?? '')) continue;
    const isOfSchedule = order.rolloutId === null && !Number.isNaN(dueMsOf(run.id));
    if ((order.rolloutId !== run.id && !isOfSchedule) || !covers(order, revival)) continue;
    // A schedule's order never expires, so a second key must not keep a superseded one valid.
    if (isOfSchedule) return signed;
    return { ...signed, [name]: await new OrderSigner({ keyDir, by: order.by }).again(order) };
  }
  const isStored = revival.type === 'migrateFleet' ? revival.root !== null : run.recalled?.kept;
  throw withoutInput(
    run,
    isStored
      ? 'no trusted key has signed its stored input'
      : 'the control store lacks its input, as after a restore, and may have forgotten a stop too',
  );
}

function covers({ fleet, root }: RolloutOrder, revival: Revival): boolean {
  if (revival.type === 'migrateFleet')
    return fleet === revival.request.fleet && root === revival.root;
  const { input, request } = revival;
  if (fleet === null) return root === new ClusterTree([input]).root;
  const { cluster, members, policy } =
    provenMembership(request.signed?.['fleet.members'] ?? '', root) ?? {};
  return (
    canonicalJson([cluster, members, policy]) ===
    canonicalJson([input.cluster, input.members, input.policy])
  );
}
