/**
 * Copies the parked source into the target's staging directory, without an intermediate image. It
 * resumes the work of a killed attempt from the last checkpoint. One attempt at a time locks a
 * staging directory. If a stalled attempt holds the lock, this attempt starts a new one (BOOT-4).
 */
import { hasCode } from '../../core/errors.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { parkedUris, urisNow } from '../../storage/binding/fences/parking.ts';
import { instanceAccess, makePlaces } from '../../storage/binding/locations/instance-access.ts';
import { outlineOf, outlineToJson } from '../../storage/binding/migration/state-outline.ts';
import type { StagingInstance } from '../../storage/contracts.ts';
import { copyState } from '../../storage/image/copy-state.ts';
import { digestVersion } from '../../storage/image/digest/digest-tree.ts';
import type { TimeFormat } from '../../storage/time-format.ts';
import { stateBytes } from '../preflight/state-size.ts';
import { underControl } from '../step-runner/bulk-work.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { withdraw } from './discard.ts';
import { pointFences } from './fence.ts';
import { checkOf } from './checks/checked-copy.ts';
import { sourceAside } from './checks/copy-back-checks.ts';

export const copy: StepBody = async (step) => {
  const { files, families } = step.context;
  const source = await families.open(urisNow(families, step.guard.migration.source), 'read-only', {
    files,
    readsAll: true,
  });
  try {
    const { direction, target } = step.guard.migration;
    const check = await checkOf(step, source);
    if (direction === 'back') {
      await check.now();
      // The replica's state there from before the migration is older than the one to copy back.
      await withdraw(step, target.uris);
    }
    const timeFormat = direction === 'back' ? await originalTimeFormat(step) : undefined;
    const { staging, tag } = await stageTarget(step);
    try {
      // An interrupted copy resumes, so this attempt moves only the remainder.
      const { progress } = staging;
      const bytesTotal = await stateBytes(source, progress ? progress.lastIndex + 1n : undefined);
      if (progress !== null) await check.now();
      await underControl(step, { bytesTotal }, (options) =>
        copyState(source, staging, { ...options, timeFormat, onEntries: check.entries }),
      );
      check.end();
    } finally {
      await staging.close();
    }
    const outline = await outlineOf(source);
    const range = { firstIndex: String(outline.firstIndex), lastIndex: String(outline.lastIndex) };
    const state = outlineToJson(outline);
    const read: StepFacts['copy'] =
      direction === 'back' ? { targetState: state } : { sourceState: state };
    return {
      outcome: 'done',
      info: { ...range, place: tag, digestVersion, ...read } satisfies StepFacts['copy'],
    };
  } finally {
    await source.close();
  }
};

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
  const { targetTag, target } = guard.migration;
  // A killed attempt may have named this directory in the record, and not yet in the fences.
  await pointFences(step, target.uris, targetTag);
  const staging = await tryStage(step, targetTag);
  if (staging !== 'locked') return { staging, tag: targetTag };
  const { lease, step: number, attempt } = guard.record.token;
  const tag = `${guard.migration.id}-target-${lease}_${number}_${attempt}`;
  const why = 'a late attempt held its lock';
  await guard.note(
    {
      targetTag: tag,
      target: { ...target, parkedTag: tag },
      leftAside: [
        ...guard.migration.leftAside,
        { kind: 'staging', uris: target.uris, tag: targetTag, why },
      ],
    },
    { event: 'new-staging-place', by: guard.migration.claim, details: { left: targetTag, why } },
  );
  await pointFences(step, target.uris, tag);
  const fresh = await tryStage(step, tag);
  if (fresh === 'locked') throw new Error(`a staging place made now is locked: ${tag}`);
  return { staging: fresh, tag };
}

async function tryStage(step: Step, tag: string): Promise<StagingInstance | 'locked'> {
  const { files, families } = step.context;
  const { source, target } = step.guard.migration;
  const uris = parkedUris(families, target.uris, tag);
  const access = await instanceAccess(step.context, urisNow(families, source));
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
