/** What a fleet still knows of the clusters that have ended or soaked. The store has the rest. */
import type { ClusterResult } from '../../../control/rollouts/rollout-table.ts';
import { type Effect, totalEffect, type WithEffect } from '../../../core/migration/compaction.ts';
import type { FleetStatus } from '../../../schemas/http/rollout.ts';
import { cut } from '../clusters.ts';

type Ending = 'finalized' | 'rolledBack' | 'partly' | 'skipped';

export class Tally {
  readonly ended = { finalized: 0, rolledBack: 0, skipped: 0 };
  endedByWave: Readonly<Record<number, Partial<Record<Ending, number>>>> = {};
  /** The first skipped clusters and their reasons, for the status. */
  skippedClusters: NonNullable<FleetStatus['skippedClusters']> = [];
  /** A cluster has ended with some of its members finalized. It is counted as skipped. */
  hasPartlyMoved = false;
  /** A cluster has migrated members, and they have soaked. */
  hasSoaked = false;
  /** A cluster was deleted during its rollout, so its soak has shown nothing. */
  hasSeenDeletion = false;
  /** The total effect (freed space, downtime) of the clusters. */
  effect: Effect = {};
  /** Clusters may have ended under an earlier release, which did not store their downtime. */
  lacksDowntimes = false;
}

type Whole = { readonly tally: Tally };

const endings = {
  finalized: 'finalized',
  'rolled-back': 'rolledBack',
  partly: 'partly',
  abandoned: 'skipped',
  skipped: 'skipped',
} as const satisfies Record<ClusterResult['outcome'], Ending>;

/** These bound the size of a status. */
const namedSkips = 50;
const skipReasonLetters = 400;

/** Keeps what the status shows of a cluster of this wave that has ended. */
export function noteInWave({ tally }: Whole, wave: number, result: ClusterResult): void {
  const { cluster, outcome, reason } = result;
  const [counts = {}, name] = [tally.endedByWave[wave], endings[outcome]];
  tally.endedByWave = {
    ...tally.endedByWave,
    [wave]: { ...counts, [name]: (counts[name] ?? 0) + 1 },
  };
  if (name !== 'skipped' || tally.skippedClusters.length >= namedSkips) return;
  const skipped = { cluster, wave, reason: reason && cut(reason, skipReasonLetters) };
  tally.skippedClusters = [...tally.skippedClusters, skipped];
}

/** Call it once the store has the result. */
export function countEnded({ tally }: Whole, outcome: ClusterResult['outcome']): void {
  const name = endings[outcome];
  if (name === 'partly') tally.hasPartlyMoved = true;
  tally.ended[name === 'partly' ? 'skipped' : name] += 1;
}

/** It omits the sizes, which a resumed fleet would know for only some clusters. */
export function addEffect({ tally }: Whole, given: Effect = {}): void {
  const { bytesBefore: _before, bytesAfter: _after, ...effect } = given;
  tally.effect = totalEffect([tally, { effect }]).effect ?? {};
}

export function noteSeen(
  { tally }: Whole,
  seen: 'hasSoaked' | 'hasSeenDeletion' | 'lacksDowntimes',
): void {
  tally[seen] = true;
}

/** The fleet's effect. Downtime is omitted if it is known for only some of the clusters. */
export function knownEffect({ tally: { effect, lacksDowntimes } }: Whole): WithEffect {
  const { downtimeMs: _ofSome, ...space } = effect;
  return totalEffect([{ effect: lacksDowntimes ? space : effect }]);
}
