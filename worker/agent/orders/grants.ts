/** Reads signed orders, and finds those that start a given migration. Pure. */
import { provenMembership, type Membership } from '../../../control/signing/membership.ts';
import { signerOf } from '../../../control/signing/signatures.ts';
import {
  clusterWorkflowId,
  contractVersion,
  dueMsOf,
  fleetWorkflowId,
  replicaWorkflowId,
  type ReplicaName,
} from '../../../core/ids.ts';
import { planWaves } from '../../../core/migration/fleet-plan.ts';
import { memberAttemptOf, memberInput } from '../../../core/migration/member-input.ts';
import { canonicalJson } from '../../../core/text/canonical-json.ts';
import type { RolloutMember } from '../../../schemas/cluster-rollout.ts';
import { inputDigest as digestOf } from '../../../schemas/input-digest.ts';
import { orderSchema, type DecisionOrder, type Order } from '../../../schemas/order.ts';
import { jsonOf } from './accepted-orders.ts';

/** How far the clocks of signers and machines may differ. `doctor` reports a difference of 2 s. */
export const slackMs = 10_000;

/** An order with a correct signature. Its key may or may not be trusted. */
export interface SignedOrder<Kind = Order> {
  readonly order: Kind;
  readonly key: string;
  readonly text: string;
}

/** A start order, as it applies to one replica. */
export interface Grant {
  readonly key: string;
  readonly by: string;
  /** When the order was signed. For the run of a schedule, when that run was due. */
  readonly atMs: number;
  /** The order and, in a rollout, the membership. The texts of the enclosing fleet follow them. */
  readonly texts: readonly string[];
  readonly rollout: GrantedRollout | null;
  /** Set for a single migration. A rollout's policy names its gates. */
  readonly hasSoakGate?: boolean;
}

export interface GrantedRollout extends Membership {
  readonly rolloutId: string;
  readonly fleet: string | null;
  /**
   * The fleet whose rollout has this cluster, also if the order is the cluster's own. A member that
   * has joined since the fleet was signed has only such an order.
   */
  readonly within: string | null;
  readonly isScheduled: boolean;
  /** The cluster's wave in its fleet, counted from 0. */
  readonly wave: number;
  /** The replica's own entry among the members. */
  readonly spec: RolloutMember;
}

export type RolloutGrant = Grant & { readonly rollout: GrantedRollout };

export interface OrderedReplica {
  readonly host: string;
  readonly replica: ReplicaName;
}

/** Skips memberships, and whatever else is not a correctly signed order. */
export function readOrders(texts: readonly string[]): SignedOrder[] {
  return texts.flatMap((text) => {
    const at = text.indexOf(' ');
    const json = text.slice(at + 1);
    const key = signerOf({ purpose: 'quorumshift-order/1', text: json }, text.slice(0, at));
    const order = key === null ? undefined : orderSchema.safeParse(jsonOf(json)).data;
    return key === null || order === undefined ? [] : { order, key, text };
  });
}

export interface StartOrders {
  readonly orders: readonly SignedOrder[];
  /** The texts that include the memberships. */
  readonly texts: readonly string[];
}

/** The orders that start exactly this migration. */
export function migrationGrants(
  given: StartOrders,
  meant: OrderedReplica & { readonly migrationId: string; readonly inputDigest: string },
): Grant[] {
  const { migrationId, inputDigest } = meant;
  const single = given.orders.flatMap(({ order, key, text }) =>
    order.kind === 'migration' && order.inputDigest === inputDigest
      ? {
          key,
          by: order.by,
          atMs: order.atMs,
          texts: [text],
          rollout: null,
          ...(order.hasSoakGate && { hasSoakGate: true }),
        }
      : [],
  );
  const rolloutId = migrationId.slice(0, Math.max(0, migrationId.lastIndexOf('-')));
  const step = memberAttemptOf(migrationId, rolloutId)?.step;
  if (step === undefined) return single;
  const ofMembers = rolloutGrants(given, { ...meant, rolloutId }).filter(({ by, rollout }) => {
    const { cluster, members, policy, spec } = rollout;
    const whole = { contractVersion, rolloutId, cluster, members: [...members], policy };
    const input = memberInput({ rollout: { ...whole, requestedBy: by }, spec, step, migrationId });
    return stepsOf(rollout).includes(step) && digestOf(input) === inputDigest;
  });
  return [...single, ...ofMembers];
}

/** The orders that make the replica on this machine a member of the rollout. */
export function rolloutGrants(
  given: StartOrders,
  { host, replica, rolloutId }: OrderedReplica & { readonly rolloutId: string },
): RolloutGrant[] {
  const ofCluster = clusterGrants(given, { cluster: replica.cluster, rolloutId });
  const ofFleet = ofCluster.find(({ rollout }) => rollout.fleet !== null);
  return ofCluster.flatMap(({ rollout, texts, ...grant }) => {
    const spec = rollout.members.find(({ member }) => member === replica.member);
    if (spec?.host !== host) return [];
    const outer = rollout.fleet === null ? ofFleet : undefined;
    const within = outer?.rollout.fleet ?? rollout.fleet;
    const all = [...texts, ...(outer?.texts ?? [])];
    return { ...grant, texts: all, rollout: { ...rollout, within, spec } };
  });
}

/** The orders that make the cluster a part of the rollout. */
function clusterGrants(
  { orders, texts }: StartOrders,
  { cluster, rolloutId }: { readonly cluster: string; readonly rolloutId: string },
) {
  return orders.flatMap(({ order, key, text }) => {
    if (order.kind !== 'rollout') return [];
    const { by, fleet, root, clusters } = order;
    const isScheduled = order.rolloutId === null;
    const atMs = isScheduled ? dueMsOf(rolloutId) : order.atMs;
    if (isScheduled ? !(atMs > order.atMs - slackMs) : order.rolloutId !== rolloutId) return [];
    return texts.flatMap((proof) => {
      const membership = provenMembership(proof, root);
      if (membership?.cluster !== cluster) return [];
      const { policy, position } = membership;
      const wave = planWaves(policy.waves, clusters).findIndex(({ to }) => position < to);
      if (wave === -1) return [];
      const rollout = { ...membership, rolloutId, fleet, isScheduled, wave };
      return { key, by, atMs, texts: [text, proof], rollout };
    });
  });
}

/** The migrations that the rollout orders for the member, in their order. */
export function stepsOf({ policy, spec }: GrantedRollout): ('storage' | 'binary')[] {
  const isAtTarget = canonicalJson(spec.target ?? spec.source) === canonicalJson(spec.source);
  const moves = policy.shape !== 'binary' && (!isAtTarget || policy.compact === true);
  return [
    ...(moves ? (['storage'] as const) : []),
    ...(policy.shape === 'storage' ? [] : (['binary'] as const)),
  ];
}

/** Whether the decision names this migration, or the rollout that one of the grants is for. */
export function isAbout(
  { kind, subject, id, member, wave }: DecisionOrder,
  meant: { readonly replica: ReplicaName; readonly migrationId: string | null },
  grants: readonly Grant[],
): boolean {
  const { replica, migrationId } = meant;
  if (subject === replicaWorkflowId(replica)) return id === migrationId;
  return grants.some(({ rollout }) => {
    if (rollout?.rolloutId !== id || (member ?? replica.member) !== replica.member) return false;
    if (subject === clusterWorkflowId(replica.cluster)) return true;
    // A wave is approved for the members that the fleet was signed with.
    const fleet = kind === 'approve' ? rollout.fleet : rollout.within;
    const isOfFleet = fleet !== null && subject === fleetWorkflowId(fleet);
    return isOfFleet && (wave ?? Infinity) >= rollout.wave;
  });
}
