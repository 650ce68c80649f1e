/**
 * The code of each step and compensation, in one table for each mode. The rows follow
 * `core/migration-steps.ts`, and each row reads in the order in which it runs.
 */
import { assert } from '../../core/errors.ts';
import { isStepPhase, phaseNames, type MigrationMode, type StepPhase } from '../../core/phases.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { hookStep } from '../hooks/hook-step.ts';
import { notingDependents, thenDependents } from '../server/site-steps.ts';
import { makeRoomForCopy, makeRoomForSoak } from '../space/trim-steps.ts';
import { thenMeasureRoom } from '../space/watch-space.ts';
import { admit } from '../steps/admit.ts';
import {
  ifPrimaryIsSound,
  suspectCopyBack,
  guardCopyBack,
} from '../steps/checks/copy-back-checks.ts';
import {
  readWholeSource,
  ifSourceIsThere,
  ifSourceIsWhole,
} from '../steps/checks/source-checks.ts';
import {
  checkWayBack,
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
  writeNewVaultDb,
  parkVaultDb,
  putVaultDbInPlace,
  ifVaultDbIsThere,
  thenNameVaultDb,
} from '../steps/vault-db.ts';
import type { StepBody } from './step.ts';

/** Adds a check or more work to a step. It may end the step early, and sees its errors. */
type Wrapper = (body: StepBody) => StepBody;

interface Row {
  /** Each of these decides whether the rest of the row runs. */
  readonly before?: readonly Wrapper[];
  readonly run: StepBody;
  readonly after?: readonly Wrapper[];
}

type Table = Readonly<Partial<Record<StepPhase, Row>>>;

const live: Table = {
  mirror: { before: [reportingPauses], run: beginMirror },
  validate: { before: [reportingPauses], run: validatePair },
  swap: { before: [reportingPauses], run: cutOver },
  probe: { run: hookStep('probe', 'target'), after: [thenMeasureRoom] },
  'soak-validate': { before: [reportingPauses], run: validateInSoak },
  finalize: { before: [reportingPauses], run: finalizeLive, after: [thenNameSurvivor] },

  'rollback-validate': { before: [reportingPauses, unlessTargetIsFull], run: validateWayBack },
  'rollback-swap': { before: [reportingPauses, unlessTargetIsFull], run: cutBack },
  discard: { before: [reportingPauses], run: dropMirror },
  'probe-back': {
    before: [reportingPauses],
    run: hookStep('probe', 'source'),
    after: [thenDeleteMirror],
  },
};

const stopped: Table = {
  stop: {
    before: [unlessRecovering, notingDependents, ifStillAbsent],
    run: hookStep('stop', 'source'),
  },
  fence: { before: [unlessRecovering, parkVaultDb], run: fence },
  'stop-again': { run: hookStep('stop', 'source') },
  look: { run: lookAtSource },
  copy: { before: [guardCopyBack, makeRoomForCopy, writeNewVaultDb], run: copy },
  publish: { before: [guardCopyBack], run: publish },
  validate: { before: [guardCopyBack], run: validate },
  'digest-again': { before: [guardCopyBack], run: digestAgain },
  swap: { before: [guardCopyBack], run: swap },
  repoint: { run: repoint('target') },
  admit: {
    before: [ifPrimaryIsSound, putVaultDbInPlace],
    run: admit,
    after: [thenNameVaultDb],
  },
  start: {
    before: [ifPrimaryIsSound, unlessRecovering, ifVaultDbIsThere, makeRoomForSoak],
    run: withDependents('start', 'target'),
  },
  probe: {
    before: [restarting('start')],
    run: withDependents('probe', 'target'),
    after: [suspectCopyBack, thenMeasureRoom],
  },
  finalize: { run: finalize, after: [thenNameSurvivor] },

  'rollback-stop': {
    before: [unlessRecovering, checkWayBack, notingDependents, ifStillAbsent],
    run: hookStep('stop', 'target'),
  },
  'rollback-fence': { before: [unlessRecovering], run: fenceTarget },
  'rollback-stop-again': { run: hookStep('stop', 'target') },
  'rollback-look': { run: lookAtTarget },
  'rollback-digest': { run: rollbackDigest },
  'rollback-swap': { run: swapBack },
  discard: { before: [readWholeSource], run: discard },
  'repoint-back': { run: repoint('source') },
  unfence: { before: [ifSourceIsWhole, putVaultDbInPlace], run: unfence },
  'start-back': {
    before: [ifSourceIsThere, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'source'),
  },
  'probe-back': {
    // The check covers only the probe, because the deletion makes its own.
    run: bodyOf({
      before: [ifSourceIsThere, restarting('start-back')],
      run: withDependents('probe', 'source'),
    }),
    after: [thenDeleteTarget],
  },

  'forward-digest': { run: forwardDigest },
  'forward-restore': { run: forwardRestore },
};

const binary: Table = {
  stop: {
    before: [unlessRecovering, notingDependents, ifStillAbsent],
    run: hookStep('stop', 'source'),
    after: [thenRecordState],
  },
  replace: { run: hookStep('replace', 'target') },
  start: {
    before: [ifNothingIsLost, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'target'),
  },
  probe: { before: [restarting('start')], run: withDependents('probe', 'target') },
  finalize: { run: nothingToRetire },

  'rollback-stop': {
    before: [unlessRecovering, checkWayBack, notingDependents, ifStillAbsent],
    run: hookStep('stop', 'target'),
  },
  'replace-back': { run: hookStep('replace', 'source') },
  'start-back': {
    before: [ifNothingIsLost, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'source'),
  },
  'probe-back': { before: [restarting('start-back')], run: withDependents('probe', 'source') },
};

export const stepTables: Readonly<Record<MigrationMode, Table>> = { live, stopped, binary };

/** The body of each phase, which chooses its row by the migration's mode. */
export const stepBodies = Object.fromEntries(
  phaseNames.filter(isStepPhase).map((phase) => [phase, byMode(phase)]),
) as Readonly<Record<StepPhase, StepBody>>;

function byMode(phase: StepPhase): StepBody {
  return (step) => {
    const { mode } = step.guard.migration;
    const row = stepTables[mode][phase];
    assert(row !== undefined, `a ${mode} migration has no phase ${phase}`);
    return bodyOf(row)(step);
  };
}

function bodyOf({ before = [], run, after = [] }: Row): StepBody {
  return [...after, ...before.toReversed()].reduce((body, wrap) => wrap(body), run);
}

/** Runs the node's hook, and then starts the units that stopped with the node. */
function withDependents(hook: 'start' | 'probe', side: 'source' | 'target'): StepBody {
  return thenDependents(hook, hookStep(hook, side));
}

/** Repeats the start, with its checks, if a resumed probe finds no process. */
function restarting(start: 'start' | 'start-back'): Wrapper {
  return (probe) => startingAgain(byMode(start), probe);
}

/** Finalizes a program upgrade. The storage did not move, so the source is the target. */
async function nothingToRetire(): Promise<StepEnding> {
  return { outcome: 'done', info: { retired: 'nothing' } };
}
