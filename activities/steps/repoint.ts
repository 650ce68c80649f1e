/**
 * Repoints a stopped replica. If the disk that it leaves was wiped, restored or not mounted at a
 * reboot, it had no fence, and the node may be running on it. A start would leave that process
 * alone, so it is stopped here, once its configuration leads elsewhere (CUT-14). The migration
 * leaves nothing behind that it has written there, unless an operator accepts that (CUT-26).
 */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { otherSide, sideOf } from '../../core/migration/losses.ts';
import { lookAt } from '../../storage/binding/fences/fence-file.ts';
import { isSame, ownPaths } from '../../storage/binding/fences/parking.ts';
import { unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import { copiesOf, type Copy } from '../../storage/binding/migration/copies.ts';
import {
  acceptedLosses,
  copiedOutline,
  resultsOf,
  wasAdmitted,
} from '../../storage/binding/migration/migration-history.ts';
import { isAhead, outlineText } from '../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { hookOn } from '../hooks/hook-step.ts';
import { unlessNeedless } from '../server/site-steps.ts';
import { inspect } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { giveUp } from './checks/copy-back-checks.ts';
import { expectedOutline } from './checks/copy-findings.ts';
import { givingUp, requireGivenUp, undecidedRivals } from './checks/rivals.ts';
import { readOutline } from './checks/read-copy.ts';
import { hasSourceWrites, noteSourceWrites, sourceWasWritten } from './checks/source-writes.ts';
import { copyAt, isInPlace } from '../../storage/binding/migration/path-occupant.ts';

export function repointTo(name: 'from' | 'to'): StepBody {
  return async (step) => {
    const left = copiesOf(step.guard.migration)[name === 'to' ? 'from' : 'to'];
    const ending = await unlessNeedless(hookOn('repoint', name))(step);
    const mayRun = await isOpen(step, left);
    if (mayRun) await hookOn('stop', left.name)(step);
    const written =
      (mayRun ? await writtenSince(step, left) : null) ?? (await writtenEarlier(step, left));
    if (written !== null) return turnBack(step, written);
    const rivals =
      mayRun || isCancelled(step)
        ? await undecidedRivals(inspect(step), { kept: otherSide(left.side) })
        : [];
    const [rival] = rivals;
    if (rival !== undefined && step.guard.migration.rollback !== null)
      return turnBack(step, rival.found);
    await requireGivenUp(inspect(step), rivals);
    const { log } = left.uris;
    const unfenced = mayRun && {
      reason: `stopped again, because ${log} is not fenced`,
      warning: `${log} had lost its fence. If the node has run there, it may have voted on an outdated state, so replace the member`,
    };
    return { ...ending, info: { ...ending.info, ...unfenced, ...givingUp(rivals) } };
  };
}

/** A rollback has fenced whatever it found, so a fence does not show that a copy is unchanged. */
function isCancelled({ guard: { migration } }: Step): boolean {
  return (
    migration.rollback === null && migration.results.some(({ next }) => next === 'rollback-stop')
  );
}

async function isOpen(
  { context, phase, guard: { migration } }: Step,
  left: Copy<'from' | 'to'>,
): Promise<boolean> {
  if (resultsOf(migration, 'fence').length === 0) return false;
  for (const path of ownPaths(context.families, left.uris)) {
    if ((await unlessFailing(() => lookAt(context.files, path)))?.kind !== 'directory') continue;
    if (!isInPlace(migration)) return true;
    const occupant = await copyAt({ ...context, migration }, path);
    if (occupant === left.name || occupant === 'stranger') return true;
    // A restore has put the source back, and the node may have started there as the target.
    const wasRepointed = phase === 'repoint-back' && resultsOf(migration, 'repoint').length > 0;
    const { from, to } = copiesOf(migration);
    if (wasRepointed && !isSame(from.ref, to.ref)) return true;
  }
  return false;
}

/** For a rollback that was cancelled before any node ran on the target. */
async function writtenEarlier(step: Step, left: Copy): Promise<string | null> {
  const { migration } = step.guard;
  if (left.side !== 'source' || wasAdmitted(migration)) return null;
  if (!migration.results.some(({ next }) => next === 'rollback-stop')) return null;
  // An earlier release recorded no vote, so an unchanged source would seem to be ahead.
  if (copiedOutline(migration) === null) return null;
  const written = await writtenSince(step, left);
  const isGivenUp = acceptedLosses(migration.results).some((loss) => sideOf(loss) === 'source');
  return written ?? (!isGivenUp && (await hasSourceWrites(step)) ? sourceWasWritten : null);
}

async function writtenSince(step: Step, copy: Copy): Promise<string | null> {
  // Before that, nothing at the target's paths can be a continuation of the source.
  if (resultsOf(step.guard.migration, 'copy').length === 0) return null;
  const reading = await readOutline(step.context, copy);
  const expected = await expectedOutline(
    inspect(step),
    step.phase === 'repoint' ? 'target' : 'source',
  );
  if ('damage' in reading || expected === null || !isAhead(reading.outline, expected)) return null;
  return `The node has written to ${copy.uris.log}, which holds ${outlineText(reading.outline)}`;
}

/** @throws `target.damaged` in the forward direction, where an operator decides on the rollback */
async function turnBack(step: Step, reason: string): Promise<StepEnding> {
  const { record, migration } = step.guard;
  if (migration.direction === 'back') return giveUp(step, reason);
  if (step.phase === 'repoint-back') return { outcome: 'lost', info: { reason } };
  if (copiedOutline(migration) !== null) await noteSourceWrites(step, reason);
  throw fail('target.damaged', { replica: replicaText(record.replica), found: reason });
}
