/**
 * Trims a migration's parked source, if that is allowed and the budget needs it (SPACE-5). `copy`
 * decides, and records its decision, so that a rescue or `recover` follows it too. No trim comes
 * between the proof and the admission, which compares the files' times (CUT-17).
 */
import { messageOf } from '../../core/errors.ts';
import { addOverrides, isAllowed, type WithSiteTerms } from '../../core/migration/overrides.ts';
import { trimTime, type TrimTime } from '../../core/migration/space-budget.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { copiesOf, type Migration } from '../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../storage/binding/migration/migration-history.ts';
import type { AuditNote } from '../../storage/binding/record/record-store.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import { freedBytes, trimmingOf, type TrimmedFile } from '../../storage/trimming.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { vaultDbOf } from '../steps/vault-db.ts';
import { measureBudget, needsBudget, reserveOf } from './measure-budget.ts';
import { parkedBoltFiles, targetDisk } from './source-files.ts';

export const trimEvent = 'trim-source';

export function isTrimAllowed({ input }: Migration, request: WithSiteTerms): boolean {
  return isAllowed(addOverrides(request, input.policy.allow), 'trim-source');
}

export function trimNote({ claim }: Migration, trimmed: readonly TrimmedFile[]): AuditNote {
  const reason = `${bytesText(freedBytes(trimmed))} freed in ${trimmed.map(({ path }) => path).join(', ')}`;
  return { event: trimEvent, by: claim, details: { reason } };
}

/**
 * Wraps `copy` so that it records which trim of the source is needed, if trims are allowed. A trim
 * that is needed before the copy runs first.
 */
export function makeRoomForCopy(body: StepBody): StepBody {
  return async (step) => {
    const trim = isTrimAllowed(step.guard.migration, step.request) ? await neededTrim(step) : null;
    if (trim === null) return body(step);
    const trimmedBytes = trim === 'before-copy' ? await trimSource(step) : 0;
    const ending = await body(step);
    const facts = { trim, trimmedBytes } satisfies StepFacts['copy'];
    return { ...ending, info: { ...ending.info, ...facts } };
  };
}

/**
 * Wraps `start` so that it first trims the source, if `copy` postponed the trim until after
 * admission. A failed trim does not keep the node down, because the soak reports a low disk.
 */
export function makeRoomForSoak(body: StepBody): StepBody {
  return async (step) => {
    const { migration } = step.guard;
    const isDue =
      resultsOf(migration, 'copy').some(({ info }) => info.trim === 'after-admission') &&
      resultsOf(migration, 'start').length === 0;
    if (!isDue) return body(step);
    const facts: StepFacts['start'] = await trimSource(step).then(
      () => ({}),
      (error: unknown) => ({ warning: `the source was not trimmed: ${messageOf(error)}` }),
    );
    const ending = await body(step);
    return { ...ending, info: { ...facts, ...ending.info } };
  };
}

async function neededTrim({ context, guard: { migration } }: Step): Promise<TrimTime | null> {
  const { files, families } = context;
  const { input } = migration;
  const paths = await parkedBoltFiles(context, migration);
  if (paths.length === 0 || resultsOf(migration, 'validate').length > 0) return null;
  const source = urisNow(families, copiesOf(migration).original.ref);
  const vaultDb = vaultDbOf(migration)?.parked;
  const stored = await allocatedBytes(files, innerPaths(families, source).concat(vaultDb ?? []));
  const disk = await targetDisk(context, input);
  if (!needsBudget(disk, stored, reserveOf(context, input))) return null;
  const family = families.familyOf(source);
  const { name } = families.familyOf(input.target);
  const stateBytes = (await family.compactedBytes?.(source, { files }, name)) ?? stored;
  const vaultDbBytes =
    vaultDb === undefined
      ? 0
      : ((await family.externalDatabase?.liveBytes({ files, path: vaultDb })) ?? 0);
  return trimTime(
    await measureBudget(context, { input, disk, source, paths, stateBytes, vaultDbBytes }),
  );
}

/** Trims the source's parked Bolt files, and notes that in the journal. @returns the freed bytes */
async function trimSource({ context, guard, attempt }: Step): Promise<number> {
  const paths = await parkedBoltFiles(context, guard.migration);
  const trimmed = await trimmingOf(context.families).trimFiles(context.files, paths, {
    pace: async () => attempt.signal.throwIfAborted(),
    confirm: () => guard.effect(async () => {}),
  });
  await guard.note({}, trimNote(guard.migration, trimmed));
  return freedBytes(trimmed);
}
