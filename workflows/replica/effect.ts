/** The space that a migration has freed and the downtime that it has cost. Pure. */
import { totalEffect, type Effect, type WithEffect } from '../../core/migration/compaction.ts';
import { factsOf } from '../../core/migration/step-facts.ts';
import { phases } from '../../core/phases.ts';
import { modeOf, type ReplicaState } from './state.ts';

export function effectOf(state: ReplicaState): WithEffect {
  return totalEffect([{ effect: downtimeOf(state) }, { effect: spaceOf(state) }]);
}

/** The sum over each stop that a passed probe has ended. A rollback has a stop of its own. */
function downtimeOf(state: ReplicaState): Effect {
  if (modeOf(state) === 'live') return {};
  let stoppedMs: number | null = null;
  let downtimeMs: number | null = null;
  for (const { phase, startedMs, endedMs, outcome } of state.timeline ?? []) {
    const { node } = phases[phase];
    if (node === 'stopping') stoppedMs ??= startedMs;
    if (node !== 'started' || outcome !== 'done' || stoppedMs === null || endedMs === null)
      continue;
    downtimeMs = (downtimeMs ?? 0) + endedMs - stoppedMs;
    stoppedMs = null;
  }
  return downtimeMs === null ? {} : { downtimeMs };
}

function spaceOf({ results, view, input }: ReplicaState): Effect {
  const saved = results.flatMap((result) => factsOf(result, 'admit')?.savedBytes ?? []).at(-1);
  if (saved === undefined || view?.rollingBack || (saved <= 0 && !input.policy.compact)) return {};
  const isDeleted = results.some((result) => factsOf(result, 'finalize')?.source === 'deleted');
  return { [isDeleted ? 'freedBytes' : 'pendingBytes']: Math.max(0, saved) };
}
