/** The cutover of a stopped replica, and its reversal. Each is one write of the record (CUT-2). */
import { fail } from '../../core/errors.ts';
import { copiesOf, type Copy } from '../../storage/binding/migration/copies.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { type Step, type StepBody } from '../step-runner/step.ts';
import { readBothAgain, readBothAgainInCopyBack, readIfInDoubt } from './checks/proof-checks.ts';
import { requireSoundTarget } from './checks/target-checks.ts';

/** @throws the errors of `checkProof`; `target.damaged`, since an approval may have taken days */
export const swapToNew: StepBody = async (step) => {
  checkProof(step);
  await requireSoundTarget(step);
  return swapIfUnchanged(step, readBothAgain);
};

/** The cutover of a copy back. @throws the errors of `checkProof` */
export const swapToFresh: StepBody = async (step) => {
  checkProof(step);
  return swapIfUnchanged(step, readBothAgainInCopyBack);
};

async function swapIfUnchanged(step: Step, readBoth: StepBody): Promise<StepEnding> {
  const read = await readIfInDoubt(step, readBoth);
  if (read !== null && read.outcome !== 'done') return read;
  // The window may have ended during the read.
  checkProof(step);
  const ending = makePrimary(copiesOf(step.guard.migration).to);
  return { ...ending, info: { ...read?.info, ...ending.info } };
}

export const swapBack: StepBody = async (step) =>
  makePrimary(copiesOf(step.guard.migration).original);

function makePrimary({ ref }: Copy): StepEnding {
  return {
    outcome: 'done',
    info: { primary: ref.uris.log },
    change: (record) => ({ ...record, primary: ref, generation: record.generation + 1 }),
  };
}

/**
 * Checks that the cutover is allowed, before it has an effect.
 * @throws `proof.stale` unless its proof is of this generation, and approved where it must be;
 *   `cutover.too-late` if the window that it was approved for has ended
 */
export function checkProof(step: Step): void {
  const { record, migration } = step.guard;
  const { proof, input, direction } = migration;
  const present = proof ? `${proof.digest} (generation ${proof.generation})` : 'none';
  if (proof?.generation !== record.generation) {
    throw fail('proof.stale', { present, given: `generation ${record.generation}` });
  }
  // The cutover of a rollback needs no approval: an operator has requested the rollback.
  if (input.policy.approval === 'none' || direction === 'back') return;
  const { approved, notAfterMs } = step.request;
  if (notAfterMs !== undefined && step.context.now().getTime() >= notAfterMs) {
    throw fail('cutover.too-late', { ended: new Date(notAfterMs).toISOString() });
  }
  if (approved?.digest === proof.digest && approved.generation === proof.generation) return;
  throw fail('proof.stale', { present, given: approved?.digest ?? 'nothing' });
}
