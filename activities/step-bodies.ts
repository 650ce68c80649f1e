/** What each phase does; the only list of it. */
import { assert } from '../core/errors.ts';
import type { MigrationMode, StepPhase } from '../core/phases.ts';
import type { StepEnding } from '../storage/binding/step-guard.ts';
import { admit } from './admit.ts';
import { copy } from './copy.ts';
import { digestAgain } from './digest-again.ts';
import { discard, thenDeleteTarget } from './discard.ts';
import { fence, fenceTarget } from './fence.ts';
import { finalize } from './finalize.ts';
import { forwardDigest, forwardRestore } from './forward-again.ts';
import { hookStep } from './hook-step.ts';
import { thenDeleteMirror } from './live-removal.ts';
import {
  beginMirror,
  cutBack,
  cutOver,
  dropMirror,
  finalizeLive,
  validateInSoak,
  validatePair,
  validateWayBack,
} from './live-steps.ts';
import { lookAtSource, lookAtTarget } from './look.ts';
import { publish } from './publish.ts';
import { repoint } from './repoint.ts';
import { ifPrimaryIsSound, unlessCopyIsDamaged, whileCopyingBack } from './reversal.ts';
import { rollbackDigest } from './rollback-digest.ts';
import { afterReadingSource, ifSourceIsThere, ifSourceIsWhole } from './source-return.ts';
import { swap, swapBack } from './swap.ts';
import { unfence } from './unfence.ts';
import { ifNothingIsLost, thenRecordState } from './upgrade-checks.ts';
import { validate } from './validate.ts';
import type { StepBody } from './step.ts';

const stop = hookStep('stop', 'source');
const startBack = hookStep('start', 'source');
const start = hookStep('start', 'target');
const probeBack = hookStep('probe', 'source');

export const stepBodies: Readonly<Record<StepPhase, StepBody>> = {
  stop: byMode({ stopped: stop, binary: thenRecordState(stop) }),
  fence,
  'stop-again': stop,
  look: lookAtSource,
  mirror: beginMirror,
  copy: whileCopyingBack(copy),
  publish: whileCopyingBack(publish),
  validate: byMode({ live: validatePair, stopped: whileCopyingBack(validate) }),
  'digest-again': whileCopyingBack(digestAgain),
  swap: byMode({ live: cutOver, stopped: whileCopyingBack(swap) }),
  repoint: repoint('target'),
  admit: ifPrimaryIsSound(admit),
  replace: hookStep('replace', 'target'),
  start: byMode({ stopped: ifPrimaryIsSound(start), binary: ifNothingIsLost(start) }),
  probe: unlessCopyIsDamaged(hookStep('probe', 'target')),
  'soak-validate': validateInSoak,
  finalize: byMode({ live: finalizeLive, stopped: finalize, binary: nothingToRetire }),
  'rollback-stop': hookStep('stop', 'target'),
  'rollback-fence': fenceTarget,
  'rollback-stop-again': hookStep('stop', 'target'),
  'rollback-look': lookAtTarget,
  'rollback-validate': validateWayBack,
  'rollback-digest': rollbackDigest,
  'rollback-swap': byMode({ live: cutBack, stopped: swapBack }),
  discard: byMode({ live: dropMirror, stopped: afterReadingSource(discard) }),
  'repoint-back': repoint('source'),
  unfence: ifSourceIsWhole(unfence),
  'replace-back': hookStep('replace', 'source'),
  'start-back': byMode({ stopped: ifSourceIsThere(startBack), binary: ifNothingIsLost(startBack) }),
  'probe-back': byMode({
    live: thenDeleteMirror(probeBack),
    stopped: thenDeleteTarget(ifSourceIsThere(probeBack)),
    binary: probeBack,
  }),
  'forward-digest': forwardDigest,
  'forward-restore': forwardRestore,
};

/** A phase without a body in a mode is not in that mode's table. */
function byMode(bodies: Readonly<Partial<Record<MigrationMode, StepBody>>>): StepBody {
  return (step) => {
    const { mode } = step.guard.migration;
    const body = bodies[mode];
    assert(body !== undefined, `a ${mode} migration has no phase ${step.phase}`);
    return body(step);
  };
}

/** The storage stayed where it is: the source is the target. */
async function nothingToRetire(): Promise<StepEnding> {
  return { outcome: 'done', info: { retired: 'nothing' } };
}
