/** Checks a stopped replica's new primary before a node may start on it (CUT-12, CUT-13). */
import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import { hasAccepted, wasAdmitted } from '../../../storage/binding/migration/migration-history.ts';
import { outlineToJson } from '../../../storage/binding/migration/state-outline.ts';
import { inspect, markSide, requireLocation } from '../../step-runner/step-locations.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import {
  bothStates,
  expectedOutline,
  locationDoubt,
  stampDoubt,
  stateDoubt,
} from './copy-findings.ts';
import { readOutline } from './read-copy.ts';
import { isFirstAdmission, unadmittedDoubt } from './target-admission.ts';

/**
 * Describes any loss in the instance that is being admitted or started; null if none. That instance
 * is the target or, in a copy back, the fresh instance at the source's paths. Both must hold the
 * target's state.
 */
export async function primaryDoubt(step: Step): Promise<string | null> {
  const inspection = inspect(step);
  const { to } = copiesOf(step.guard.migration);
  const { side } = to;
  const doubt = (await locationDoubt(inspection, side)) ?? (await stampDoubt(inspection, side));
  if (doubt !== null) return doubt;
  const wanted = { side, expected: await expectedOutline(inspection, 'target') } as const;
  if (!(await isFirstAdmission(step))) return stateDoubt(inspection, wanted);
  const reading = await readOutline(step.context, to);
  return (await stateDoubt(inspection, wanted, reading)) ?? unadmittedDoubt(step, reading);
}

/**
 * @returns the state that an operator has accepted, which the step's result must record
 * @throws `location.missing`, `target.damaged`; `migration.needs-choice` if a node has run on the
 *   target and it can be read
 */
export async function requireSoundTarget(step: Step): Promise<StepFacts['admit']> {
  const { record, migration } = step.guard;
  const inspection = inspect(step);
  const doubt = await primaryDoubt(step);
  if (doubt === null) return {};
  const reading = await readOutline(step.context, copiesOf(migration).new);
  if (step.phase === 'admit' && wasAdmitted(migration) && 'outline' in reading) {
    if (hasAccepted(migration, 'target-behind')) {
      await markSide(step, 'target');
      return { targetState: outlineToJson(reading.outline) };
    }
    const found = [doubt, ...(await bothStates(inspection))];
    throw needsChoice({ replica: record.replica, found, choices: ['target-behind'] });
  }
  await requireLocation(inspection, 'target');
  throw fail('target.damaged', { replica: replicaText(record.replica), found: doubt });
}

/** For `admit` and `start`. */
export function ifNewIsSound(body: StepBody): StepBody {
  return async (step) => {
    const accepted = await requireSoundTarget(step);
    const ending = await body(step);
    return { ...ending, info: { ...ending.info, ...accepted } };
  };
}
