/** The orders that an agent requires for the explicit overrides of a request (OPS-10). */
import type { AgentContext } from '../../../activities/agent-context.ts';
import type { ReplicaName } from '../../../core/ids.ts';
import {
  isExplicit,
  isStanding,
  type Override,
  type WithSiteTerms,
} from '../../../core/migration/overrides.ts';
import type { Signed } from '../../../core/signed-orders.ts';
import { readAccepted } from './accepted-orders.ts';
import { migrationGrants, readOrders, type Grant } from './grants.ts';
import { OrderCheck } from './order-check.ts';

interface Overriding extends Signed, WithSiteTerms {
  readonly replica: ReplicaName;
  readonly migrationId: string;
  /** Only if the record may not name the migration. */
  readonly inputDigest?: string;
}

/**
 * A standing override comes with every step, so one without an order is dropped. Refusing it would
 * block the migration for good, perhaps while its node is down.
 * @returns the terms to carry the request out with
 * @throws `order.refused` for an override for a single use
 */
export async function signedTerms(
  context: AgentContext,
  request: Overriding,
): Promise<WithSiteTerms> {
  const { site, migrationId } = request;
  if (site?.allow.some(isExplicit) !== true) return {};
  const check = await OrderCheck.of(context, request);
  const grants = await grantsOf(check, request);
  const allow = site.allow.filter((name) => {
    const problem = isExplicit(name) ? problemOf(check, name, { migrationId, grants }) : null;
    if (problem === null) return true;
    const refusal = check.refusal(`allow ${name} for`, problem);
    if (!isStanding(name)) throw refusal;
    context.log(refusal.message, { code: refusal.code }, 'warn');
    return false;
  });
  return { site: { ...site, allow } };
}

async function grantsOf({ given }: OrderCheck, request: Overriding): Promise<Grant[]> {
  const { host, replica, store, keys } = given;
  const { migrationId } = request;
  const inputDigest = (await store.read())?.migration?.inputDigest ?? request.inputDigest ?? '';
  const meant = { host, replica, migrationId, inputDigest };
  const texts = (await readAccepted(store, migrationId))?.start ?? [];
  const kept = migrationGrants({ orders: readOrders(texts), texts }, meant);
  return [...kept, ...migrationGrants(given, meant)].filter(({ key }) => keys.includes(key));
}

function problemOf(
  check: OrderCheck,
  name: Override,
  about: { readonly migrationId: string; readonly grants: readonly Grant[] },
): string | null {
  const inPolicy = about.grants.flatMap(({ rollout }): Override[] => rollout?.policy.allow ?? []);
  if (inPolicy.includes(name)) return null;
  const probedMs = check.lastMs(({ event, step }) => event === 'finish' && step === 'probe');
  const found = check.decision({
    ...about,
    kind: 'allow',
    sinceMs: isStanding(name) ? 0 : (probedMs ?? 0),
    fits: ({ override }) => override === name,
  });
  return typeof found === 'string' ? found : null;
}
