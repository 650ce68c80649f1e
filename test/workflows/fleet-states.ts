/** Describes a fleet's state by its fields. */
import type { FleetCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import { checkpointOf, foundOf, stateFrom, type Found } from '../../workflows/fleet/checkpoint.ts';
import type { FleetCluster } from '../../workflows/fleet/clusters.ts';
import type { FleetState } from '../../workflows/fleet/state.ts';
import type { RolloutWaiting, SentClusterReport } from '../../workflows/messages.ts';
import { begin, fleet, nowMs, report } from './fleet-rows.ts';
import { withFields, type Fields } from './situations.ts';

/** A cluster that is in progress by default. `said` is its last report. */
export interface Begun extends Partial<FleetCluster> {
  readonly said?: Partial<SentClusterReport>;
}

export interface Described extends Omit<Fields<FleetState>, 'clusters'> {
  readonly policy?: object;
  /** The clusters that have begun, named `c0`, `c1` and so on. */
  readonly clusters?: readonly Begun[];
}

export const decision = { by: 'ann', reason: 'a test' };
export const oneWave = { waves: [{ clusters: '100%' }] };

export function described({ policy = {}, clusters = [], ...more }: Described): FleetState {
  return fleet(policy, (state) => {
    const members = begin(state, ...clusters.map(() => 'under-way' as const));
    for (const [n, member] of members.entries()) {
      const { said, ...fields } = clusters[n] ?? {};
      Object.assign(member, said && { report: report(n, said) }, fields);
    }
    withFields(state, more);
  });
}

export function waiting(kind: RolloutWaiting['kind'], reason = 'a reason'): RolloutWaiting {
  return { kind, reason, remedy: 'a remedy', sinceMs: nowMs };
}

/** A cluster that waits for its pinned configuration. */
export const unread: Begun = {
  said: { stage: 'preflight', total: 0, waiting: waiting('failed', 'it is not pinned') },
};

/** Returns each order as a text such as `c0 pause`. */
export function ordersOf({ orders }: FleetState): string[] {
  return orders.map(({ to, order }) => `${to} ${order.order}`);
}

/** The arguments with which the fleet continues as new. */
export function continuation(state: FleetState): string {
  return JSON.stringify([checkpointOf(state), foundOf(state)]);
}

export function continuedFrom(text: string, atMs = nowMs): FleetState {
  const [checkpoint, found] = JSON.parse(text) as [FleetCheckpoint, Found];
  return stateFrom(checkpoint, found, atMs);
}
