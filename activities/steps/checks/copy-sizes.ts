/**
 * Measures both copies at the cutover, for a migration that is not in place. admit.ts measures one
 * in place. `finalize` repeats the sizes, because a later workflow does not see the earlier steps.
 */
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import { urisBehindFences } from '../../../storage/binding/fences/find-fenced-instance.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { copiesOf, type Copy } from '../../../storage/binding/migration/copies.ts';
import { resultsOf } from '../../../storage/binding/migration/migration-history.ts';
import { isInPlace } from '../../../storage/binding/migration/path-occupant.ts';
import { allocatedBytes } from '../../../storage/files/disk-usage.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';

/** Wraps `admit`, or the `swap` of a live migration. */
export function thenMeasureCopies(body: StepBody): StepBody {
  return async (step) => {
    const { migration } = step.guard;
    const ending = await body(step);
    if (ending.outcome !== 'done' || isInPlace(migration) || migration.direction === 'back')
      return ending;
    const { from, to } = copiesOf(migration);
    const [bytesBefore, bytesAfter] = [await sizeOf(step, from), await sizeOf(step, to)];
    if (bytesBefore === 0 || bytesAfter === 0) return ending;
    const savedBytes = bytesBefore - bytesAfter;
    const facts = { bytesBefore, bytesAfter, savedBytes } satisfies StepFacts['swap'];
    return { ...ending, info: { ...ending.info, ...facts } };
  };
}

/** 0 if it is unknown. No cutover fails for a figure, although the agent may not read the files. */
async function sizeOf({ context }: Step, { uris }: Copy): Promise<number> {
  try {
    const now = await urisBehindFences(context, uris);
    return now === null ? 0 : await allocatedBytes(context.files, ownPaths(context.families, now));
  } catch {
    return 0;
  }
}

/** Wraps `finalize`. */
export function thenRepeatSizes(body: StepBody): StepBody {
  return async (step) => {
    const { migration } = step.guard;
    const ending = await body(step);
    const cutovers = [...resultsOf(migration, 'swap'), ...resultsOf(migration, 'admit')];
    const { bytesBefore, bytesAfter } = cutovers.at(-1)?.info ?? {};
    if (bytesBefore === undefined || bytesAfter === undefined) return ending;
    const savedBytes = bytesBefore - bytesAfter;
    const facts = { bytesBefore, bytesAfter, savedBytes } satisfies StepFacts['finalize'];
    return { ...ending, info: { ...facts, ...ending.info } };
  };
}
