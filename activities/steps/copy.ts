/**
 * Copies the parked `from` into the staging directory of `to`, without an intermediate image. It
 * resumes the work of a killed attempt from the last checkpoint. One attempt at a time locks a
 * staging directory. If a stalled attempt holds the lock, this attempt starts a new one (BOOT-4).
 */
import { hasCode } from '../../core/errors.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { parkedUris, urisNow } from '../../storage/binding/fences/parking.ts';
import { instanceAccess, makePlaces } from '../../storage/binding/locations/instance-access.ts';
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import { outlineOf, outlineToJson } from '../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import type { Instance, StagingInstance } from '../../storage/contracts.ts';
import { copyState } from '../../storage/image/copy-state.ts';
import { digestVersion } from '../../storage/image/digest/digest-tree.ts';
import { requireContinuable } from '../../storage/state-judge.ts';
import type { TimeFormat } from '../../storage/time-format.ts';
import { stateBytes } from '../preflight/state-size.ts';
import { underControl } from '../step-runner/bulk-work.ts';
import { retagged, sourceAside } from '../step-runner/copy-changes.ts';
import { type Step, type StepBody } from '../step-runner/step.ts';
import { openWhole } from './checks/read-copy.ts';
import { requireNoLoss } from './checks/source-checks.ts';
import { withdraw } from './discard.ts';
import { pointFences } from './fence.ts';
import { beginCopyCheck, type CopyCheck } from './checks/checked-copy.ts';

export const copyForward: StepBody = (step) =>
  copyAfter(step, async (opened) => {
    const { uris } = copiesOf(step.guard.migration).new;
    requireNoLoss(step, await outlineOf(opened));
    requireContinuable(opened, step.context.families.familyOf(uris));
    return { check: await beginCopyCheck(step, opened) };
  });

/** A state that is not continuable must not hold this up: the node's leader sends it a snapshot. */
export const copyBack: StepBody = (step) =>
  copyAfter(step, async (opened) => {
    const check = await beginCopyCheck(step, opened);
    await check.now();
    // The replica's state there from before the migration is older than the one to copy back.
    await withdraw(step, copiesOf(step.guard.migration).original.uris);
    return { check, timeFormat: await originalTimeFormat(step) };
  });

interface Prepared {
  readonly check: CopyCheck;
  readonly timeFormat?: TimeFormat | undefined;
}

async function copyAfter(
  step: Step,
  prepare: (opened: Instance) => Promise<Prepared>,
): Promise<StepEnding> {
  const { from } = copiesOf(step.guard.migration);
  const opened = await openWhole(step.context, from.ref);
  try {
    const { check, timeFormat } = await prepare(opened);
    const { staging, tag } = await stageTarget(step);
    try {
      // An interrupted copy resumes, so this attempt moves only the remainder.
      const { progress } = staging;
      const bytesTotal = await stateBytes(opened, progress ? progress.lastIndex + 1n : undefined);
      if (progress !== null) await check.now();
      await underControl(step, { bytesTotal }, (options) =>
        copyState(opened, staging, { ...options, timeFormat, onEntries: check.entries }),
      );
      check.end();
    } finally {
      await staging.close();
    }
    const outline = await outlineOf(opened);
    const range = { firstIndex: String(outline.firstIndex), lastIndex: String(outline.lastIndex) };
    const state = `${from.side}State` as const satisfies keyof StepFacts['copy'];
    const facts = { ...range, place: tag, digestVersion } satisfies StepFacts['copy'];
    return { outcome: 'done', info: { ...facts, [state]: outlineToJson(outline) } };
  } finally {
    await opened.close();
  }
}

/**
 * Finds the time format of the source from before the cutover, on which the program is known to
 * have run (FAM-15). The copy that is read instead may have a wrong one, from a URI's option or an
 * earlier release. Returns undefined if that source is lost, or shows no times.
 */
async function originalTimeFormat({ context, guard }: Step): Promise<TimeFormat | undefined> {
  const { files, families } = context;
  const { uris, tag } = sourceAside(guard.migration);
  const parked = parkedUris(families, uris, tag);
  const found = await families
    .familyOf(parked)
    .peekTimeFormat?.(parked, { files })
    .catch(() => null);
  return found === 'short' || found === 'long' ? found : undefined;
}

/** The target's staging directory, or a new one if a late attempt still holds the lock. */
async function stageTarget(step: Step): Promise<{ staging: StagingInstance; tag: string }> {
  const { guard } = step;
  const { to } = copiesOf(guard.migration);
  // A killed attempt may have named this directory in the record, and not yet in the fences.
  await pointFences(step, to.uris, to.tag);
  const staging = await tryStage(step, to.tag);
  if (staging !== 'locked') return { staging, tag: to.tag };
  const { lease, step: number, attempt } = guard.record.token;
  const tag = `${guard.migration.id}-target-${lease}_${number}_${attempt}`;
  const why = 'a late attempt held its lock';
  await guard.note(retagged(to, tag, { kind: 'staging', why }), {
    event: 'new-staging-place',
    by: guard.migration.claim,
    details: { left: to.tag, why },
  });
  await pointFences(step, to.uris, tag);
  const fresh = await tryStage(step, tag);
  if (fresh === 'locked') throw new Error(`a staging place made now is locked: ${tag}`);
  return { staging: fresh, tag };
}

async function tryStage(step: Step, tag: string): Promise<StagingInstance | 'locked'> {
  const { files, families } = step.context;
  const { from, to } = copiesOf(step.guard.migration);
  const uris = parkedUris(families, to.uris, tag);
  const access = await instanceAccess(step.context, urisNow(families, from.ref));
  try {
    // Creating the directory changes names, which only the newest attempt may do.
    return await step.guard.effect(async () => {
      await makePlaces(step.context, uris, access);
      return families.stage(uris, { files });
    });
  } catch (error) {
    if (hasCode(error, 'instance.locked')) return 'locked';
    throw error;
  }
}
