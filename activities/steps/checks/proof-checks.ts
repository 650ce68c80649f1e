/**
 * Checks at the cutover that both stopped copies still hold the proven state (CUT-7). The node is
 * down meanwhile, so they are read only after a wait or a change of their files' metadata.
 */
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { copiedOutline, resultsOf } from '../../../storage/binding/migration/migration-history.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { changedSinceProof, isProven, readAgain, readAgainInCopyBack } from '../digest-again.ts';
import { readVaultDbsAgain } from '../vault-db.ts';
import { copyingAgain } from './copy-back-checks.ts';
import { fingerprintOfCopies } from './file-fingerprint.ts';
import { readAll } from './read-copy.ts';

/** A fault of the medium changes no metadata. A rollout checks its group in less time than this. */
const longestWaitMs = 60_000;

/** Returns the result of `readBoth`, or null if the copies need no read. */
export async function readIfInDoubt(step: Step, readBoth: StepBody): Promise<StepEnding | null> {
  const before = await fingerprintOfCopies(step);
  if (before !== null && before === recentFingerprint(step)) return null;
  const read = await readBoth(step);
  // One copy may change while the other is read. The read is repeated only once, because a family
  // may touch its files whenever it opens them.
  const hasChanged = read.outcome === 'done' && before !== (await fingerprintOfCopies(step));
  return hasChanged ? readBoth(step) : read;
}

/** The validation's fingerprint. Null after a wait, and if an earlier release has validated. */
function recentFingerprint({ context, guard: { migration } }: Step): string | null {
  const { fingerprint = null, provenMs = 0 } = resultsOf(migration, 'validate').at(-1)?.info ?? {};
  const { readingMs = 0 } = resultsOf(migration, 'digest-again').at(-1)?.info ?? {};
  const waitedMs = context.now().getTime() - provenMs - readingMs;
  return waitedMs >= 0 && waitedMs <= longestWaitMs ? fingerprint : null;
}

/** A difference begins a rollback, whose steps read the copy that stays before they delete one. */
export const readBothAgain: StepBody = async (step) => {
  const { migration } = step.guard;
  const target = await readAll(step, copiesOf(migration).new);
  if (!isProven(target, migration)) {
    const ending = changedSinceProof(step, 'the target', target);
    const copied = copiedOutline(migration);
    // A node that was started by hand may have written to it, which `rollback-digest` decides.
    const isWritten = 'outline' in target && (copied === null || isAhead(target.outline, copied));
    return isWritten ? { ...ending, outcome: 'lost' } : ending;
  }
  const { changed, ...facts } = await readVaultDbsAgain(step);
  if (changed !== undefined) return changedSinceProof(step, changed);
  const ending = await readAgain(step);
  return ending.outcome === 'done' ? { ...ending, info: { ...ending.info, ...facts } } : ending;
};

export const readBothAgainInCopyBack: StepBody = async (step) => {
  const { migration } = step.guard;
  const fresh = await readAll(step, copiesOf(migration).original);
  if (isProven(fresh, migration)) return readAgainInCopyBack(step);
  return copyingAgain(changedSinceProof(step, 'the copy back', fresh));
};
