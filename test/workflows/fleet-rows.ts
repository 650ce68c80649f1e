/** Builds a fleet's state and its clusters' reports. */
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { FleetCluster } from '../../workflows/fleet/clusters.ts';
import { passPosition } from '../../workflows/fleet/parts/queue.ts';
import { FleetState } from '../../workflows/fleet/state.ts';
import type { SentClusterReport } from '../../workflows/messages.ts';
import { edit, withFields } from './situations.ts';

export const nowMs = 1_000_000;
export const total = 10;

/** A fleet of ten clusters on three machines, of which none has begun. */
export function fleet(policy: object, more: (state: FleetState) => void): FleetState {
  const state = new FleetState(
    {
      fleet: 'f',
      rolloutId: 'r',
      snapshot: 's',
      policy: rolloutPolicySchema.parse({ target: 'rocksdb:///{member}', ...policy }),
      requestedBy: 'test',
    },
    nowMs,
  );
  withFields(state, { opening: { is: 'fresh' }, total, nextPage: null, announced: 9 });
  state.storing.stage = 'stored';
  edit(state.queue).candidates = Array.from({ length: total }, (_, position) =>
    candidate(position),
  );
  more(state);
  return state;
}

export function candidate(position: number) {
  return { cluster: `c${position}`, hosts: [`m${position % 3}`], position };
}

/** Makes the fleet's first clusters begin, one with each of these standings, and returns them. */
export function begin(state: FleetState, ...standings: FleetCluster['standing'][]): FleetCluster[] {
  const members = standings.map((standing, position) => {
    passPosition(state, position);
    const given = { ...candidate(position), begun: position + 1 };
    return Object.assign(new FleetCluster(given, nowMs), { standing });
  });
  state.clusters = members;
  return members;
}

export function report(position: number, more: Partial<SentClusterReport>): SentClusterReport {
  return {
    cluster: `c${position}`,
    rolloutId: 'r',
    seq: 5,
    stage: 'moving',
    waiting: null,
    moved: 0,
    total: 3,
    outcome: null,
    reason: null,
    ...more,
  };
}
