/** Reads all of the parked `from` once more, before the cutover is approved (CUT-7). */
import { factsOf, type StepFacts } from '../../core/migration/step-facts.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { digestVersionOf } from '../../storage/binding/migration/migration-history.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { type Step, type StepBody } from '../step-runner/step.ts';
import { completeFreshCopy, copyingAgain } from './checks/copy-back-checks.ts';
import { readAll, type Digested, type Reading } from './checks/read-copy.ts';

/** Longer than a step takes to follow another, and shorter than any wait that matters. */
const freshMs = 1_000;

export const readAgain: StepBody = async (step) => {
  const { migration } = step.guard;
  if (migration.proof && wasJustRead(step)) {
    return { outcome: 'done', info: { digest: migration.proof.digest, readBy: 'validate' } };
  }
  const beganMs = step.context.now().getTime();
  const read = await readAll(step, copiesOf(migration).from);
  if (!isProven(read, migration)) return changedSinceProof(step, 'the source', read);
  const readingMs = step.context.now().getTime() - beganMs;
  const digest = migration.proof?.digest ?? null;
  return { outcome: 'done', info: { digest, readingMs } satisfies StepFacts['digest-again'] };
};

/** Ends the step without a proof, and with the decision to roll back. */
export function changedSinceProof(step: Step, what: string, read?: Reading<Digested>): StepEnding {
  const digest = read && 'digest' in read ? read.digest.root : null;
  const damage = read && 'damage' in read ? `: ${read.damage.slice(0, 500)}` : '';
  const reason = `${what} changed after it was validated${damage}`;
  return {
    outcome: 'different',
    info: { digest, proof: step.guard.migration.proof?.digest ?? null, reason },
    change: (record, state) => ({
      ...record,
      migration: {
        ...state,
        proof: null,
        rollback: state.rollback ?? { by: 'quorumshift', reason, at: step.store.now() },
      },
    }),
  };
}

export const readAgainInCopyBack: StepBody = async (step) => {
  const ending = await readAgain(step);
  if (ending.outcome === 'done') return ending;
  if ((await completeFreshCopy(step)) === null) return copyingAgain(ending);
  const { digest = null, reason } = ending.info;
  return { outcome: 'done', info: { digest, reason: `${reason}; the copy back is complete` } };
};

/**
 * Returns whether the validation has only just read the source, which then needs no second read.
 * That is never the case after a wait, a retry or a takeover.
 */
function wasJustRead({ request, attempt, guard, context }: Step): boolean {
  const last = guard.migration.results.at(-1);
  if (!request.followsValidation || attempt.attempt > 1 || last?.step !== request.step - 1)
    return false;
  const ageMs = context.now().getTime() - (factsOf(last, 'validate')?.sourceReadMs ?? -Infinity);
  return ageMs >= 0 && ageMs < freshMs;
}

export function isProven(read: Reading<Digested>, migration: Migration): boolean {
  if ('damage' in read) return false;
  const { root, rootOfVersion1 = root } = read.digest;
  return (digestVersionOf(migration) === 1 ? rootOfVersion1 : root) === migration.proof?.digest;
}
