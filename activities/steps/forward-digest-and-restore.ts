/**
 * Cancels a rollback that copies the state back, before its own cutover. The target is intact
 * behind its fences. If nothing has changed there since, the replica stays on it.
 *
 * The copy is discarded. The source from before the cutover is kept until finalize, as before the
 * rollback. The record then has no proof, so a later rollback copies the state back again.
 */
import { assert, hasCode } from '../../core/errors.ts';
import { factsOf } from '../../core/migration/step-facts.ts';
import type { LeftAside } from '../../schemas/binding-record.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { isRecordedDigest } from '../../storage/equivalence/state-digest.ts';
import { sourceAside, turnedForward } from '../step-runner/copy-changes.ts';
import { inspect } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import {
  copyingAgain,
  fencedDigest,
  fencedTargetDamage,
  giveUp,
} from './checks/copy-back-checks.ts';
import { locationDoubt } from './checks/copy-findings.ts';
import { readAll } from './checks/read-copy.ts';
import { discardStaging, discardWritten, withdraw } from './discard.ts';
import { pointBack } from './fence.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';

export const forwardDigest: StepBody = async (step) => {
  const { migration } = step.guard;
  const fenced = fencedDigest(migration);
  const read = await readAll(step, copiesOf(migration).new);
  const digest = 'digest' in read ? read.digest.root : null;
  if ('digest' in read && isRecordedDigest(read.digest, fenced))
    return { outcome: 'done', info: { digest } };
  const reason = 'the target changed after it was fenced, so the rollback continues';
  return copyingAgain({ outcome: 'different', info: { digest, fenced, reason } });
};

export const forwardRestore: StepBody = async (step) => {
  const { uris, tag } = copiesOf(step.guard.migration).to;
  const doubt = await fencedTargetDamage(step);
  if (doubt !== null) return giveUp(step, doubt);
  const missing = await locationDoubt(inspect(step), 'source');
  const why = `a copy back that was cancelled. ${missing ?? ''}, so nothing was deleted there`;
  const left: LeftAside = { kind: 'instance', uris, tag, why };
  try {
    if (missing === null) await discardCopy(step);
  } catch (error) {
    // A directory at the source's path may hold writes, such as on a disk that was mounted again.
    // `rollback-fence` parks it, and `rollback-digest` judges it.
    if (!hasCode(error, 'fence.unexpected')) throw error;
    return giveUp(step, error.message);
  }
  const ending = await (missing === null
    ? discardStaging(step, { discarded: tag })
    : discardStaging(step, { kept: tag, reason: why }, [left]));
  return {
    ...ending,
    change: (record, state) => {
      const after = ending.change?.(record, state) ?? record;
      assert(after.migration !== null, 'what was discarded is its migration’s');
      return {
        ...after,
        generation: record.generation + 1,
        migration: { ...turnedForward(after.migration), rollback: null },
      };
    },
  };
};

async function discardCopy(step: Step): Promise<void> {
  const { migration } = step.guard;
  const kept = sourceAside(migration);
  if (!isInPlace(migration)) await pointBack(step, kept.uris, kept.tag);
  // The copy has removed the source's data at shared locations. Before the copy, that data is the
  // source's.
  const copied = sinceFenced(migration).some((result) => factsOf(result, 'copy') !== null);
  const { to } = copiesOf(migration);
  if (copied) await withdraw(step, to.uris);
  await discardWritten(step, to);
}

/** The results of the copy back in progress, starting with the target's digest. */
function sinceFenced({ results }: Migration): Migration['results'] {
  return results.slice(results.findLastIndex(({ did }) => did === 'rollback-digest'));
}
