/** What `copy-back-checks.ts` exported in earlier releases, for both directions. No step uses it. */
import { byDirection, type Step, type StepBody } from '../../step-runner/step.ts';
import {
  completeFreshCopy,
  fencedTargetDamage,
  ifFreshIsSound,
  suspectFresh,
  unlessDiskIsLost,
  unlessFreshIsLost,
  unlessNewIsLost,
} from './copy-back-checks.ts';
import type { Digested } from './read-copy.ts';
import { ifNewIsSound } from './target-checks.ts';

/** @public */
export { sourceAside, turnedForward } from '../../step-runner/copy-changes.ts';

/** @public */
export function guardCopyBack(body: StepBody): StepBody {
  const back: StepBody = (step) => {
    if (step.phase === 'copy') return unlessNewIsLost(body)(step);
    return (step.phase === 'publish' ? unlessDiskIsLost : unlessFreshIsLost)(body)(step);
  };
  return byDirection({ forward: body, back });
}

/** @public */
export function ifPrimaryIsSound(body: StepBody): StepBody {
  return byDirection({ forward: ifNewIsSound(body), back: ifFreshIsSound(body) });
}

/** @public */
export function suspectCopyBack(body: StepBody): StepBody {
  const stopped = byDirection({ forward: body, back: suspectFresh(body) });
  return (step) => (step.guard.migration.mode === 'stopped' ? stopped : body)(step);
}

/** @public */
export async function completeCopy(step: Step): Promise<Digested | null> {
  return step.guard.migration.direction === 'back' ? completeFreshCopy(step) : null;
}

/** @public */
export const ranOnDoubt: typeof fencedTargetDamage = (step) => fencedTargetDamage(step);

/** @public */
export const whileCopyingBack: typeof guardCopyBack = (body) => guardCopyBack(body);

/** @public */
export const unlessCopyIsDamaged: typeof suspectCopyBack = (body) => suspectCopyBack(body);
