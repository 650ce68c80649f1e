/**
 * Guards the steps of a stopped replica's copy back, from `new`, which the node ran on, to a fresh
 * instance that is now `original`. If either is lost meanwhile, the copy back is given up, nothing
 * complete is deleted, and `rollback-digest` decides again (CUT-11).
 */
import { exitCodes } from '../../../core/error-registry.ts';
import { hasCode, isNoInstance, messageOf, QuorumshiftError } from '../../../core/errors.ts';
import { copiesOf, type Migration } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import {
  hasAccepted,
  recordedOutline,
  resultsOf,
} from '../../../storage/binding/migration/migration-history.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import { isRecordedDigest } from '../../../storage/equivalence/state-digest.ts';
import { turnedForward, withFreshTarget } from '../../step-runner/copy-changes.ts';
import { inspect, markSide } from '../../step-runner/step-locations.ts';
import { type Step, type StepBody } from '../../step-runner/step.ts';
import { bothStates, isFenced, locationDoubt, stateDoubt } from './copy-findings.ts';
import { readAll, readOutline, type Digested } from './read-copy.ts';
import { primaryDoubt } from './target-checks.ts';

export const mayHaveRun = 'The node may have written to the source since the rollback unfenced it';

/** For `copy`. */
export function unlessNewIsLost(body: StepBody): StepBody {
  return guardedBy(body, fencedTargetDamage);
}

/** For `publish`. A staging directory cannot be opened, so that step detects its damage itself. */
export function unlessDiskIsLost(body: StepBody): StepBody {
  return guardedBy(body, async () => null);
}

/** For the steps from `validate` to `swap`. */
export function unlessFreshIsLost(body: StepBody): StepBody {
  return guardedBy(body, (step) => stateDoubt(inspect(step), { side: 'source', expected: null }));
}

function guardedBy(body: StepBody, look: (step: Step) => Promise<string | null>): StepBody {
  return async (step) => {
    const missing = await locationDoubt(inspect(step), 'source');
    if (missing !== null) return withoutFreshCopy(step, missing);
    const doubt = await look(step);
    if (doubt !== null) return giveUp(step, doubt);
    return body(step).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      return giveUp(step, messageOf(error));
    });
  };
}

/** For `admit` and `start`. */
export function ifFreshIsSound(body: StepBody): StepBody {
  return async (step) => {
    const doubt = await primaryDoubt(step);
    if (doubt === null) return suspectFresh(body)(step);
    const isThere = (await locationDoubt(inspect(step), 'source')) === null;
    const isUnused = isThere && step.phase === 'admit' && (await isFenced(inspect(step), 'source'));
    return isUnused ? giveUp(step, doubt) : withoutFreshCopy(step, doubt);
  };
}

/** If the step fails, checks whether the fresh instance is the cause. */
export function suspectFresh(body: StepBody): StepBody {
  return (step) =>
    body(step).catch(async (error: unknown) => {
      if (!hasCode(error, 'hook.failed') && !hasCode(error, 'fence.unexpected')) throw error;
      const doubt =
        (await primaryDoubt(step)) ?? (error.code === 'fence.unexpected' ? error.message : null);
      if (doubt === null) throw error;
      return withoutFreshCopy(step, doubt);
    });
}

/** Describes any loss that a short read finds in the target since it was fenced; null if none. */
export async function fencedTargetDamage(step: Step): Promise<string | null> {
  const inspection = inspect(step);
  const expected = recordedOutline(step.guard.migration, 'target');
  const missing = await locationDoubt(inspection, 'target');
  return missing ?? stateDoubt(inspection, { side: 'target', expected });
}

function isDamage(error: unknown): boolean {
  if (!(error instanceof QuorumshiftError)) return false;
  if (isNoInstance(error)) return true;
  const codes = ['snapshot.file-missing', 'fence.unexpected'] as const;
  return error.definition.exitCode === exitCodes.corrupt || codes.some((it) => hasCode(error, it));
}

/**
 * The fresh instance, if it holds exactly what the target held when it was fenced and no node has
 * written to the target since. Then the target is no longer needed, whatever has become of it.
 */
export async function completeFreshCopy(step: Step): Promise<Digested | null> {
  const { migration } = step.guard;
  const fresh = await readAll(step, copiesOf(migration).original);
  if ('damage' in fresh || !isRecordedDigest(fresh.digest, fencedDigest(migration))) return null;
  const ranOn = await readOutline(step.context, copiesOf(migration).new);
  return 'outline' in ranOn && isAhead(ranOn.outline, fresh.outline) ? null : fresh;
}

/** The target's digest when the copy back began. */
export function fencedDigest(migration: Migration): string | null {
  return resultsOf(migration, 'rollback-digest').at(-1)?.info.digest ?? null;
}

/** @throws `migration.needs-choice` until the disk is back or the operator gives it up */
async function withoutFreshCopy(step: Step, doubt: string): Promise<StepEnding> {
  const { record, migration } = step.guard;
  if (!hasAccepted(migration, 'source-lost')) {
    const hasRun = ['admit', 'start', 'probe'].includes(step.phase);
    const found = [doubt, ...(await bothStates(inspect(step))), ...(hasRun ? [mayHaveRun] : [])];
    throw needsChoice({ replica: record.replica, found, choices: ['source-lost'] });
  }
  await markSide(step, 'source');
  return giveUp(step, doubt);
}

/** Ends the step and the copy back. The fresh instance stays where it is. */
export function giveUp({ phase, guard }: Step, reason: string): StepEnding {
  const { uris, tag } = copiesOf(guard.migration).to;
  const kind = phase === 'copy' ? 'staging' : 'instance';
  const aside = { kind, uris, tag, why: 'a copy back that was abandoned' } as const;
  return {
    outcome: 'lost',
    info: { reason: reason.slice(0, 500) },
    change: (record, migration) => {
      const turned = turnedForward(migration);
      return {
        ...record,
        generation: record.generation + 1,
        primary: copiesOf(turned).new.ref,
        migration: { ...turned, leftAside: [...turned.leftAside, aside] },
      };
    },
  };
}

/** Adds to an ending that the copy back starts over, in another fresh instance. */
export function copyingAgain(ending: StepEnding): StepEnding {
  return {
    ...ending,
    change: (record, state) => {
      const migration = withFreshTarget(record, state);
      return ending.change?.(record, migration) ?? { ...record, migration };
    },
  };
}
