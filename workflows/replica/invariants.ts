/** The possible combinations of a migration's state (state.ts). */
import type { Invariants } from '../shared/invariants.ts';
import { isOwned } from './ownership.ts';
import type { ReplicaState } from './state.ts';

export const replicaInvariants: Invariants<ReplicaState> = {
  'a migration that owns its replica runs, and has its record': ({ machine, stage, view }) =>
    !isOwned(machine) || (stage === 'running' && view !== null),
  'a replica on a reverted machine is not owned': ({ machine, reversion }) =>
    reversion === undefined || !isOwned(machine),
  'no soak begins before the replica was taken': ({ soak, stage }) =>
    soak.startedMs === null || stage === 'running',
  'a migration requests the lock of each group once': ({ locks: { held } }) =>
    new Set(held.map(({ group }) => group)).size === held.length,
};
