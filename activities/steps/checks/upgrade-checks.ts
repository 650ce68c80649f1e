/**
 * Keeps a program upgrade from starting its node on less state than the node had when it was
 * stopped (CUT-12, CUT-14). There is no other copy, so an operator can only restore or accept.
 */
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import {
  hasAccepted,
  recordedOutline,
} from '../../../storage/binding/migration/migration-history.ts';
import { outlineToJson } from '../../../storage/binding/migration/state-outline.ts';
import { emptySourceDoubt, inspect, requireLocation } from '../../step-runner/step-locations.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { stateDoubt } from './copy-findings.ts';
import { readOutline } from './read-copy.ts';

/** For the stop: records the state, unless a storage host has it. */
export function thenRecordState(stop: StepBody): StepBody {
  return async (step) => {
    const ending = await stop(step);
    return { ...ending, info: { ...ending.info, ...(await presentState(step)) } };
  };
}

/** @throws `location.missing`, `migration.no-copy`, `migration.needs-choice` */
export function ifNothingIsLost(start: StepBody): StepBody {
  return async (step) => {
    const { record, migration } = step.guard;
    const { replica } = record;
    const inspection = inspect(step);
    await requireLocation(inspection, 'source');
    const empty = await emptySourceDoubt(inspection);
    if (empty !== null) throw needsChoice({ replica, found: [empty], choices: [] });
    const expected = recordedOutline(migration, 'source');
    const doubt = expected && (await stateDoubt(inspection, { side: 'source', expected }));
    if (doubt === null || hasAccepted(migration, 'source-behind')) return start(step);
    throw needsChoice({ replica, found: [doubt], choices: ['source-behind'] });
  };
}

async function presentState({ context, guard }: Step): Promise<StepFacts['stop']> {
  const reading = await readOutline(context, copiesOf(guard.migration).original);
  return 'outline' in reading ? { sourceState: outlineToJson(reading.outline) } : {};
}
