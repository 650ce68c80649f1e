/** Reads all of the parked `from` once more, right before the cutover (CUT-7). */
import { factsOf } from '../../core/migration/step-facts.ts';
import type { InstanceRef } from '../../schemas/binding-record.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { digestVersionOf } from '../../storage/binding/migration/migration-history.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { StateDigest } from '../../storage/image/state-section.ts';
import { stateBytes } from '../preflight/state-size.ts';
import { underControl } from '../step-runner/bulk-work.ts';
import { byDirection, type Step, type StepBody } from '../step-runner/step.ts';
import { completeFreshCopy, copyingAgain } from './checks/copy-back-checks.ts';
import { openWhole, readAll } from './checks/read-copy.ts';

/** Longer than a step takes to follow another, and shorter than any wait that matters. */
const freshMs = 1_000;

export const readAgain: StepBody = async (step) => {
  const { migration } = step.guard;
  if (migration.proof && wasJustRead(step)) {
    return { outcome: 'done', info: { digest: migration.proof.digest, readBy: 'validate' } };
  }
  const read = await readAll(step, copiesOf(migration).from);
  const digest = 'digest' in read ? read.digest.root : null;
  if ('digest' in read && migration.proof && isProven(read.digest, migration)) {
    return { outcome: 'done', info: { digest: migration.proof.digest } };
  }
  const damage = 'damage' in read ? `: ${read.damage.slice(0, 500)}` : '';
  const reason = `the source changed after it was validated${damage}`;
  return {
    outcome: 'different',
    info: { digest, proof: migration.proof?.digest ?? null, reason },
    change: (record, state) => ({
      ...record,
      migration: {
        ...state,
        proof: null,
        rollback: state.rollback ?? { by: 'quorumshift', reason, at: step.store.now() },
      },
    }),
  };
};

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

function isProven({ root, rootOfVersion1 = root }: StateDigest, migration: Migration): boolean {
  return (digestVersionOf(migration) === 1 ? rootOfVersion1 : root) === migration.proof?.digest;
}

/** Reads the instance back from its current location and returns the digest. */
export async function digestNow(step: Step, ref: InstanceRef): Promise<string> {
  const instance = await openWhole(step.context, ref);
  try {
    const bytesTotal = await stateBytes(instance);
    const digest = await underControl(step, { bytesTotal }, (options) =>
      digestInstance(instance, options),
    );
    return digest.root;
  } finally {
    await instance.close();
  }
}

/** Both directions, as in earlier releases. @public */
export const digestAgain: StepBody = byDirection({ forward: readAgain, back: readAgainInCopyBack });
