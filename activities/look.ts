/**
 * Searches, after the second stop, for processes that still have files of a parked instance open.
 * They stop the migration (CUT-7).
 */
import type { Side } from '../core/losses.ts';
import type { StepEnding } from '../storage/binding/step-guard.ts';
import { describeHolders } from '../storage/binding/open-files.ts';
import { ownPaths } from '../storage/binding/parking.ts';
import { parkedName } from '../storage/binding/path-fence.ts';
import { copyOf } from './copy-findings.ts';
import type { Step, StepBody } from './step.ts';

/** In characters: a result is a line for people, and stays in the workflow's history. */
const longestText = 2000;

export const lookAtSource: StepBody = (step) => look(step, ['source']);

/** And at the source: a rollback may have had to fence that anew. */
export const lookAtTarget: StepBody = (step) => look(step, ['target', 'source']);

async function look(step: Step, at: readonly Side[]): Promise<StepEnding> {
  const paths = at.flatMap((side) => {
    const { uris, tag } = copyOf(step.guard.migration, side);
    return ownPaths(step.context.families, uris).map((path) => parkedName(path, tag));
  });
  const { mayNotLook } = step.context.config;
  const holders = await step.context.findHolders(paths, { mayNotLook });
  const outcome = holders.length === 0 ? 'done' : 'held';
  return { outcome, info: { holders: describeHolders(holders).slice(0, longestText), mayNotLook } };
}
