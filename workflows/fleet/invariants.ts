/** The possible combinations of a fleet rollout's state (state.ts). */
import type { Invariants } from '../shared/invariants.ts';
import type { FleetState } from './state.ts';

export const fleetInvariants: Invariants<FleetState> = {
  'an unopened rollout has no clusters': ({ opening, clusters }) =>
    opening.is !== 'unopened' || clusters.length === 0,
  'no cluster is followed twice': ({ clusters }) =>
    new Set(clusters.map(({ cluster }) => cluster)).size === clusters.length,
  'a cluster that is followed counts as begun': ({ clusters, queue: { cursor, ahead } }) =>
    clusters.every(({ position }) => position < cursor || ahead.includes(position)),
  'a wave is announced only after its approval': ({ waves, opening }) =>
    waves.announced <= waves.approved || opening.is !== 'fresh',
};
