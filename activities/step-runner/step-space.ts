/** Keeps a full disk from keeping a node down (SPACE-2). */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { isBeforeCutover, type MigrationMode, type StepPhase } from '../../core/phases.ts';
import { readMarking, unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { makeReserve, releaseReserve } from '../../storage/binding/record/reserve-file.ts';
import { isOutOfSpace, systemFailure } from '../../storage/files/system-errors.ts';
import type { AgentContext } from '../agent-context.ts';
import { sourceShortage } from '../space/source-room.ts';
import { inspect } from './step-locations.ts';
import type { Step } from './step.ts';

/** Whether the node is down for a copy, in either direction, and still has its own storage. */
function awaitsCopy(mode: MigrationMode | undefined, phase: StepPhase): boolean {
  if (mode !== 'stopped' || phase === 'stop') return false;
  return isBeforeCutover({ mode, phase, direction: 'forward' });
}

/**
 * Reserves room in the state directory. No node is stopped, and nothing is copied, without the
 * reserve. A rollback only tries.
 */
export async function reserveRoom(step: Step): Promise<void> {
  const { phase, guard, store } = step;
  const { mode, direction } = guard.migration;
  const reserve = () => guard.effect(() => makeReserve(store));
  // After the marking, an earlier attempt may have stopped the node, so this step has to end.
  const isFirst = phase === 'stop' && (await readMarking(inspect(step))) === null;
  if (isFirst || (awaitsCopy(mode, phase) && direction === 'forward')) await reserve();
  else if (phase === 'rollback-stop' || phase === 'copy') await unlessFailing(reserve);
}

interface FailedStep {
  readonly store: RecordStore;
  readonly phase: StepPhase;
  readonly context?: AgentContext;
}

/**
 * Frees the reserve if a step has failed for lack of space.
 * @returns the error to throw: `disk.full`, which is not retried, if the node waits for a copy, or
 *   if a live migration lacks room on the disk that it leaves (SPACE-8)
 */
export async function afterStepError(
  error: unknown,
  { store, phase, context }: FailedStep,
): Promise<unknown> {
  if (!isOutOfSpace(error)) return error;
  await unlessFailing(() => releaseReserve(store));
  const migration = (await store.read())?.migration;
  if (migration?.phase !== phase) return error;
  const isLive = migration.mode === 'live' && context !== undefined;
  const shortage = isLive ? await unlessFailing(() => sourceShortage(context, migration)) : null;
  if (shortage === null && !awaitsCopy(migration.mode, phase)) return error;
  const advice = shortage === null ? '' : `; ${shortage.text}`;
  const reason = messageOf(systemFailure(error) ?? error) + advice;
  return fail(
    'disk.full',
    { replica: replicaText(store.replica), phase, reason },
    { cause: error },
  );
}
