/**
 * The steps by which a stopped replica returns to its source. Each checks the source first. If that
 * is damaged or gone, the step ends as `lost`, and `rollback-digest` decides again (CUT-11). Before
 * the first copy has ended there is nothing to decide between, so an operator is asked (CUT-12).
 */
import { hasCode } from '../../../core/errors.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import {
  hasAccepted,
  recordedOutline,
  resultsOf,
  wasAdmitted,
} from '../../../storage/binding/migration/migration-history.ts';
import {
  outlineText,
  outlineToJson,
  regression,
  type StateOutline,
} from '../../../storage/binding/migration/state-outline.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import { emptySourceDoubt, inspect, requireLocation } from '../../step-runner/step-locations.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { expectedOutline, isFenced, locationDoubt, stateDoubt } from './copy-findings.ts';
import { examineSource } from './examine-copies.ts';
import { readOutline } from './read-copy.ts';
import { sourceIsFenced } from './source-writes.ts';

/**
 * For the steps up to the first copy: records what the source holds, unless a process has it open.
 * A loss never replaces what was recorded, so the copy or the rollback still finds it.
 */
export function thenRecordSource(body: StepBody): StepBody {
  return async (step) => {
    const ending = await body(step);
    const { migration } = step.guard;
    if (ending.outcome !== 'done') return ending;
    const reading = await readOutline(step.context, copiesOf(migration).original);
    if ('damage' in reading || lossSinceRecord(step, reading.outline) !== null) return ending;
    return { ...ending, info: { ...ending.info, sourceState: outlineToJson(reading.outline) } };
  };
}

/** The first copy would carry a loss over to the target. @throws `migration.needs-choice` */
export function requireNoLoss(step: Step, outline: StateOutline): void {
  const { record, migration } = step.guard;
  const lost = lossSinceRecord(step, outline);
  if (lost === null || hasAccepted(migration, 'source-behind')) return;
  const found = [
    `The source has gone backwards: ${lost}`,
    `The source holds ${outlineText(outline)}`,
  ];
  throw needsChoice({ replica: record.replica, found, choices: ['source-behind'] });
}

function lossSinceRecord({ guard }: Step, outline: StateOutline): string | null {
  const recorded = recordedOutline(guard.migration, 'source');
  return recorded && regression(outline, recorded);
}

/** Runs `body` if the source has been read completely, by this step or by `rollback-digest`. */
export function readWholeSource(body: StepBody): StepBody {
  return async (step) => {
    const { results } = step.guard.migration;
    const isRead = results.some(({ did }) => did === 'rollback-digest');
    if (isRead) {
      // An admitted target is only parked. Any other is deleted, and a disk may have failed since.
      const doubt = wasAdmitted(step.guard.migration) ? null : await parkedSourceDoubt(step);
      return doubt === null ? body(step) : sourceLost(step, doubt);
    }
    // Even a part of a copy is better than none.
    if (!wasCopied(step)) return ifSourceIsWhole(body)(step);
    const { fit, found } = await examineSource(step);
    return fit === 'proven' || fit === 'ahead' ? body(step) : sourceLost(step, found.join('. '));
  };
}

/** Runs `body` if a short read shows that the parked source has lost nothing. */
export function ifSourceIsWhole(body: StepBody): StepBody {
  return guardedBy(body, parkedSourceDoubt);
}

async function parkedSourceDoubt(step: Step): Promise<string | null> {
  return (await locationDoubt(inspect(step), 'source')) ?? damageOfSource(step);
}

/** Runs `body` unless a node would start at the source's paths on less than was recorded. */
export function ifSourceIsThere(body: StepBody): StepBody {
  return guardedBy(body, async (step) => {
    if (!wasCopied(step)) return (await emptySourceDoubt(inspect(step))) ?? damageOfSource(step);
    const missing = await locationDoubt(inspect(step), 'source');
    if (missing !== null) return missing;
    const isBack = !(await isFenced(inspect(step), 'source'));
    return isBack ? damageOfSource(step) : sourceIsFenced;
  });
}

/** Checks before `body`, and again if `body` fails. */
function guardedBy(body: StepBody, look: (step: Step) => Promise<string | null>): StepBody {
  return async (step) => {
    const doubt = await look(step);
    if (doubt !== null) return sourceLost(step, doubt);
    return body(step).catch(async (error: unknown) => {
      if (hasCode(error, 'fence.unexpected') && wasCopied(step))
        return sourceLost(step, error.message);
      const cause = hasCode(error, 'hook.failed') ? await look(step) : null;
      if (cause === null) throw error;
      return sourceLost(step, cause);
    });
  };
}

async function damageOfSource(step: Step): Promise<string | null> {
  const inspection = inspect(step);
  const expected = await expectedOutline(inspection, 'source');
  if (expected === null) return null;
  const isAccepted = !wasCopied(step) && hasAccepted(step.guard.migration, 'source-behind');
  return stateDoubt(inspection, { side: 'source', expected: isAccepted ? null : expected });
}

/** @throws `location.missing`, `migration.needs-choice`, `migration.no-copy` without another copy */
async function sourceLost(step: Step, reason: string): Promise<StepEnding> {
  if (wasCopied(step)) return { outcome: 'lost', info: { reason: reason.slice(0, 500) } };
  await requireLocation(inspect(step), 'source');
  const { record, migration } = step.guard;
  const reading = await readOutline(step.context, copiesOf(migration).original);
  if ('outline' in reading) requireNoLoss(step, reading.outline);
  throw needsChoice({ replica: record.replica, found: [reason], choices: [] });
}

/** Whether the migration has read the whole source once, and knows what it held. */
function wasCopied({ guard }: Step): boolean {
  return resultsOf(guard.migration, 'copy').length > 0;
}
