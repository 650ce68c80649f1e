/** The only table that maps each phase to its implementation. */
import { assert } from '../../core/errors.ts';
import type { MigrationMode, StepPhase } from '../../core/phases.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { hookStep } from '../hooks/hook-step.ts';
import { notingDependents, thenDependents } from '../server/site-steps.ts';
import { withRoomForCopy, withRoomForSoak } from '../space/trim-steps.ts';
import { thenMeasureRoom } from '../space/watch-space.ts';
import { admit } from '../steps/admit.ts';
import {
  ifPrimaryIsSound,
  unlessCopyIsDamaged,
  whileCopyingBack,
} from '../steps/checks/copy-back-checks.ts';
import {
  afterReadingSource,
  ifSourceIsThere,
  ifSourceIsWhole,
} from '../steps/checks/source-checks.ts';
import {
  afterLooking,
  ifStillAbsent,
  startingAgain,
  unlessRecovering,
} from '../steps/checks/stop-checks.ts';
import { ifNothingIsLost, thenRecordState } from '../steps/checks/upgrade-checks.ts';
import { copy } from '../steps/copy.ts';
import { digestAgain } from '../steps/digest-again.ts';
import { discard, thenDeleteTarget } from '../steps/discard.ts';
import { fence, fenceTarget } from '../steps/fence.ts';
import { finalize, thenNameSurvivor } from '../steps/finalize.ts';
import { forwardDigest, forwardRestore } from '../steps/forward-digest-and-restore.ts';
import { unlessTargetIsFull } from '../steps/live/full-target.ts';
import { reportingPauses } from '../steps/live/host-reports.ts';
import { thenDeleteMirror } from '../steps/live/live-removal.ts';
import {
  beginMirror,
  cutBack,
  cutOver,
  dropMirror,
  finalizeLive,
  validateInSoak,
  validatePair,
  validateWayBack,
} from '../steps/live/live-steps.ts';
import { lookAtSource, lookAtTarget } from '../steps/look-for-open-files.ts';
import { publish } from '../steps/publish.ts';
import { repoint } from '../steps/repoint.ts';
import { rollbackDigest } from '../steps/rollback-digest.ts';
import { swap, swapBack } from '../steps/swap.ts';
import { unfence } from '../steps/unfence.ts';
import { validate } from '../steps/validate.ts';
import {
  afterCopyingVaultDb,
  afterFencingVaultDb,
  afterUnfencingVaultDb,
  ifVaultDbIsThere,
  thenNameVaultDb,
} from '../steps/vault-db.ts';
import type { StepBody } from './step.ts';

const stop = hookStep('stop', 'source');
const startBack = unlessRecovering(
  ifVaultDbIsThere(thenDependents('start', hookStep('start', 'source'))),
);
const start = unlessRecovering(
  ifVaultDbIsThere(withRoomForSoak(thenDependents('start', hookStep('start', 'target')))),
);
const checkedStart = byMode({ stopped: ifPrimaryIsSound(start), binary: ifNothingIsLost(start) });
const checkedStartBack = byMode({
  stopped: ifSourceIsThere(startBack),
  binary: ifNothingIsLost(startBack),
});
const probeBack = startingAgain(
  checkedStartBack,
  thenDependents('probe', hookStep('probe', 'source')),
);

export const stepBodies: Readonly<Record<StepPhase, StepBody>> = {
  stop: unlessRecovering(
    notingDependents(ifStillAbsent(byMode({ stopped: stop, binary: thenRecordState(stop) }))),
  ),
  fence: unlessRecovering(afterFencingVaultDb(fence)),
  'stop-again': stop,
  look: lookAtSource,
  mirror: byMode({ live: beginMirror }),
  copy: whileCopyingBack(withRoomForCopy(afterCopyingVaultDb(copy))),
  publish: whileCopyingBack(publish),
  validate: byMode({ live: validatePair, stopped: whileCopyingBack(validate) }),
  'digest-again': whileCopyingBack(digestAgain),
  swap: byMode({ live: cutOver, stopped: whileCopyingBack(swap) }),
  repoint: repoint('target'),
  admit: ifPrimaryIsSound(afterUnfencingVaultDb(thenNameVaultDb(admit))),
  replace: hookStep('replace', 'target'),
  start: checkedStart,
  probe: startingAgain(
    checkedStart,
    thenMeasureRoom(unlessCopyIsDamaged(thenDependents('probe', hookStep('probe', 'target')))),
  ),
  'soak-validate': byMode({ live: validateInSoak }),
  finalize: byMode({
    live: thenNameSurvivor(finalizeLive),
    stopped: thenNameSurvivor(finalize),
    binary: nothingToRetire,
  }),
  'rollback-stop': unlessRecovering(
    afterLooking(notingDependents(ifStillAbsent(hookStep('stop', 'target')))),
  ),
  'rollback-fence': unlessRecovering(fenceTarget),
  'rollback-stop-again': hookStep('stop', 'target'),
  'rollback-look': lookAtTarget,
  'rollback-validate': byMode({ live: unlessTargetIsFull(validateWayBack) }),
  'rollback-digest': rollbackDigest,
  'rollback-swap': byMode({ live: unlessTargetIsFull(cutBack), stopped: swapBack }),
  discard: byMode({ live: dropMirror, stopped: afterReadingSource(discard) }),
  'repoint-back': repoint('source'),
  unfence: ifSourceIsWhole(afterUnfencingVaultDb(unfence)),
  'replace-back': hookStep('replace', 'source'),
  'start-back': checkedStartBack,
  'probe-back': byMode({
    live: thenDeleteMirror(probeBack),
    stopped: thenDeleteTarget(ifSourceIsThere(probeBack)),
    binary: probeBack,
  }),
  'forward-digest': forwardDigest,
  'forward-restore': forwardRestore,
};

/**
 * Chooses the body by the migration's mode. A phase without a body in a mode is not in that mode's
 * table.
 */
function byMode(bodies: Readonly<Partial<Record<MigrationMode, StepBody>>>): StepBody {
  return (step) => {
    const { mode } = step.guard.migration;
    const body = bodies[mode];
    assert(body !== undefined, `a ${mode} migration has no phase ${step.phase}`);
    return mode === 'live' ? reportingPauses(body)(step) : body(step);
  };
}

/** Finalizes a program upgrade. The storage did not move, so the source is the target. */
async function nothingToRetire(): Promise<StepEnding> {
  return { outcome: 'done', info: { retired: 'nothing' } };
}
