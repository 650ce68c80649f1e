/** The space that a migration has freed and the downtime that it has cost. Pure. */
import { totalEffect, type Effect, type WithEffect } from '../../core/migration/compaction.ts';
import { downtimeOf, type Downtime } from '../../core/migration/downtime.ts';
import { factsOf } from '../../core/migration/step-facts.ts';
import { modeOf, type ReplicaState } from './state.ts';

export function effectOf(state: ReplicaState): WithEffect {
  return totalEffect([{ effect: timeOf(state) }, { effect: spaceOf(state) }]);
}

/** Includes the steps of earlier workflows, and of a recovery without one. */
export function wholeDowntime({ steps }: ReplicaState): Downtime {
  const { timeline, journaled } = steps;
  const later = timeline.filter(({ startedMs }) => startedMs >= (journaled?.atMs ?? 0));
  return downtimeOf(later, journaled);
}

function timeOf(state: ReplicaState): Effect {
  const { endedMs } = wholeDowntime(state);
  return endedMs === null || modeOf(state) === 'live' ? {} : { downtimeMs: endedMs };
}

function spaceOf({ view, input, steps }: ReplicaState): Effect {
  const { results } = steps;
  const { savedBytes, bytesBefore, bytesAfter } =
    results
      .map((result) => factsOf(result, 'swap', 'admit', 'finalize'))
      .findLast((facts) => facts?.savedBytes !== undefined) ?? {};
  if (savedBytes === undefined || view?.rollingBack) return {};
  const sizes = bytesBefore !== undefined &&
    bytesAfter !== undefined && { bytesBefore, bytesAfter };
  if (savedBytes <= 0 && !input.policy.compact) return { ...sizes };
  const isDeleted = results.some((result) => factsOf(result, 'finalize')?.source === 'deleted');
  return { ...sizes, [isDeleted ? 'freedBytes' : 'pendingBytes']: Math.max(0, savedBytes) };
}
