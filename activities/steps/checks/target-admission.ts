/**
 * Until its admission, a target holds exactly the proven state (CUT-12). It is not enough that it
 * has lost nothing, because a node that starts empty on a wiped disk can overtake that state.
 */
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import {
  copiedOutline,
  resultsOf,
  wasAdmitted,
} from '../../../storage/binding/migration/migration-history.ts';
import { isAhead } from '../../../storage/binding/migration/state-outline.ts';
import { isRecordedDigest } from '../../../storage/equivalence/state-digest.ts';
import { inspect } from '../../step-runner/step-locations.ts';
import type { Step } from '../../step-runner/step.ts';
import { admittedGeneration, hasStamp } from './copy-findings.ts';
import { readAll, type Outlined, type Reading } from './read-copy.ts';

export const changedUnadmitted =
  'The target has changed, but has no stamp: a node may have started empty there';

/**
 * `admit` stamps the target before it unfences it. So the stamp reveals an admission that was
 * interrupted, or that a restored record does not contain. A family without paths has no stamp.
 */
export async function hasAdmission(step: Step): Promise<boolean> {
  const { migration } = step.guard;
  const target = copiesOf(migration).new;
  if (ownPaths(step.context.families, target.uris).length === 0) return wasAdmitted(migration);
  return admittedGeneration(target) !== null || hasStamp(inspect(step), 'target', 0);
}

/** Whether this step is about to stamp the target for the first time. */
export async function isFirstAdmission(step: Step): Promise<boolean> {
  const { to } = copiesOf(step.guard.migration);
  if (step.phase !== 'admit' || to.side !== 'target') return false;
  return ownPaths(step.context.families, to.uris).length > 0 && !(await hasAdmission(step));
}

/** The node is down meanwhile, so the target is read whole only if a short read shows a change. */
export async function unadmittedDoubt(
  step: Step,
  short: Reading<Outlined>,
): Promise<string | null> {
  const { migration } = step.guard;
  const copied = copiedOutline(migration);
  if (copied === null || 'damage' in short || !isAhead(short.outline, copied)) return null;
  const whole = await readAll(step, copiesOf(migration).new);
  const isProven = resultsOf(migration, 'validate').some(({ info }) => {
    return 'digest' in whole && isRecordedDigest(whole.digest, info.proof);
  });
  return isProven ? null : changedUnadmitted;
}
