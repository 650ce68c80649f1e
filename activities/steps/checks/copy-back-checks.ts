/**
 * Guards the steps of a stopped replica's copy back. They are the steps of the forward direction,
 * from the new copy, which the node ran on, to a fresh instance at the original's paths. If either
 * is lost meanwhile, the copy back is given up, nothing complete is deleted, and `rollback-digest`
 * decides again (CUT-11).
 */
import { exitCodes } from '../../../core/error-registry.ts';
import { assert, hasCode, messageOf, QuorumshiftError } from '../../../core/errors.ts';
import type { LeftAside, MigrationState } from '../../../schemas/binding-record.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import {
  hasAccepted,
  recordedOutline,
  resultsOf,
} from '../../../storage/binding/migration/migration-history.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import { isRecordedDigest } from '../../../storage/equivalence/state-digest.ts';
import { copiesOf } from '../../step-runner/copies.ts';
import { inspect, markSide } from '../../step-runner/step-locations.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { bothStates, isFenced, locationDoubt, stateDoubt } from './copy-findings.ts';
import { readAll, readOutline, type Digested } from './read-copy.ts';
import { primaryDoubt, requireSoundTarget } from './target-checks.ts';

export const mayHaveRun = 'The node may have written to the source since the rollback unfenced it';

/** For the steps from `copy` to `swap`. In the forward direction `body` runs as it is. */
export function guardCopyBack(body: StepBody): StepBody {
  return async (step) => {
    if (step.guard.migration.direction === 'forward') return body(step);
    const missing = await locationDoubt(inspect(step), 'source');
    if (missing !== null) return withoutFreshCopy(step, missing);
    const doubt = await (step.phase === 'copy' ? fencedTargetDamage(step) : freshCopyDoubt(step));
    if (doubt !== null) return giveUp(step, doubt);
    return body(step).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      return giveUp(step, messageOf(error));
    });
  };
}

/** For `admit` and `start`, in both directions. */
export function ifPrimaryIsSound(body: StepBody): StepBody {
  return async (step) => {
    if (step.guard.migration.direction === 'forward') {
      const accepted = await requireSoundTarget(step);
      const ending = await body(step);
      return { ...ending, info: { ...ending.info, ...accepted } };
    }
    const doubt = await primaryDoubt(step);
    if (doubt === null) return suspectCopyBack(body)(step);
    const isThere = (await locationDoubt(inspect(step), 'source')) === null;
    const isUnused = isThere && step.phase === 'admit' && (await isFenced(inspect(step), 'source'));
    return isUnused ? giveUp(step, doubt) : withoutFreshCopy(step, doubt);
  };
}

/** For `probe` too: if the step fails in a copy back, the fresh instance may be the cause. */
export function suspectCopyBack(body: StepBody): StepBody {
  return (step) =>
    body(step).catch(async (error: unknown) => {
      const { mode, direction } = step.guard.migration;
      const isFailure = hasCode(error, 'hook.failed') || hasCode(error, 'fence.unexpected');
      if (mode !== 'stopped' || direction === 'forward' || !isFailure) throw error;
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

/** The name in earlier releases. @public */
export const ranOnDoubt: typeof fencedTargetDamage = (step) => fencedTargetDamage(step);

/** A staging directory cannot be opened, so `publish` detects its damage itself. */
async function freshCopyDoubt(step: Step): Promise<string | null> {
  if (step.phase === 'publish') return null;
  return stateDoubt(inspect(step), { side: 'source', expected: null });
}

function isDamage(error: unknown): boolean {
  if (!(error instanceof QuorumshiftError)) return false;
  const codes = ['instance.missing', 'snapshot.file-missing', 'fence.unexpected'] as const;
  return error.definition.exitCode === exitCodes.corrupt || codes.some((it) => hasCode(error, it));
}

/**
 * The fresh instance, if it holds exactly what the target held when it was fenced and no node has
 * written to the target since. Then the target is no longer needed, whatever has become of it.
 */
export async function completeCopy(step: Step): Promise<Digested | null> {
  const { migration } = step.guard;
  if (migration.direction === 'forward') return null;
  const fresh = await readAll(step, copiesOf(migration).original);
  if ('damage' in fresh || !isRecordedDigest(fresh.digest, fencedDigest(migration))) return null;
  const ranOn = await readOutline(step.context, copiesOf(migration).new);
  return 'outline' in ranOn && isAhead(ranOn.outline, fresh.outline) ? null : fresh;
}

/** The target's digest when the copy back began. */
export function fencedDigest(migration: MigrationState): string | null {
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
        primary: turned.target,
        migration: { ...turned, leftAside: [...turned.leftAside, aside] },
      };
    },
  };
}

/** The migration with source and target in their original roles again, and without a proof. */
export function turnedForward(migration: MigrationState): MigrationState {
  const kept = sourceAside(migration);
  return {
    ...migration,
    direction: 'forward',
    source: { uris: kept.uris, parkedTag: kept.tag },
    sourceTag: kept.tag,
    target: migration.source,
    targetTag: migration.sourceTag,
    proof: null,
    leftAside: migration.leftAside.filter(({ tag }) => tag !== kept.tag),
  };
}

/** The source from before the cutover, as `rollback-digest` set it aside. */
export function sourceAside({ leftAside, id }: MigrationState): LeftAside {
  const kept = leftAside.find(({ tag }) => tag === `${id}-source`);
  assert(kept !== undefined, 'a reversal has set the source aside');
  return kept;
}

/** The name in earlier releases. @public */
export const whileCopyingBack: typeof guardCopyBack = (body) => guardCopyBack(body);

/** The name in earlier releases. @public */
export const unlessCopyIsDamaged: typeof suspectCopyBack = (body) => suspectCopyBack(body);
