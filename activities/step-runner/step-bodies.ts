/**
 * The code of each step and compensation, in one table for each mode, with the rows that a copy
 * back replaces. The rows follow `core/migration-steps.ts`, and each reads in the order of its run.
 */
import { assert } from '../../core/errors.ts';
import { isStepPhase, phaseNames, type MigrationMode, type StepPhase } from '../../core/phases.ts';
import type { CopyName } from '../../storage/binding/migration/copies.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { hookOn } from '../hooks/hook-step.ts';
import { notingDependents, thenDependents } from '../server/site-steps.ts';
import { supervisedStart, supervisedStop } from '../server/supervised-steps.ts';
import { makeRoomForCopy, makeRoomForSoak } from '../space/trim-steps.ts';
import { thenMeasureRoom } from '../space/watch-space.ts';
import { admit } from '../steps/admit.ts';
import {
  ifFreshIsSound,
  suspectFresh,
  unlessDiskIsLost,
  unlessFreshIsLost,
  unlessNewIsLost,
} from '../steps/checks/copy-back-checks.ts';
import { repeatable } from '../steps/checks/repeated-start.ts';
import { thenMeasureCopies, thenRepeatSizes } from '../steps/checks/copy-sizes.ts';
import { thenNoteReplacement } from '../steps/checks/replaced-vault-db.ts';
import {
  readWholeSource,
  ifSourceIsThere,
  ifSourceIsWhole,
  thenRecordSource,
} from '../steps/checks/source-checks.ts';
import {
  checkWayBack,
  ifStillAbsent,
  startingAgain,
  unlessRecovering,
} from '../steps/checks/stop-checks.ts';
import { ifNewIsSound } from '../steps/checks/target-checks.ts';
import { ifNothingIsLost, thenRecordState } from '../steps/checks/upgrade-checks.ts';
import { copyBack, copyForward } from '../steps/copy.ts';
import { readAgain, readAgainInCopyBack } from '../steps/digest-again.ts';
import { discard, thenDeleteTarget } from '../steps/discard.ts';
import { fence, fenceTarget } from '../steps/fence.ts';
import { finalize, thenNameSurvivor } from '../steps/finalize.ts';
import { forwardDigest, forwardRestore } from '../steps/forward-digest-and-restore.ts';
import { unlessTargetIsFull } from '../steps/live/full-target.ts';
import { ifHostIsRecent } from '../steps/live/host-release.ts';
import { reportingPauses } from '../steps/live/host-reports.ts';
import { thenDeleteMirror } from '../steps/live/live-removal.ts';
import {
  cutBack,
  cutOver,
  dropMirror,
  finalizeLive,
  startMirror,
  startMirrorBack,
  validateInSoak,
  validateMirror,
  validateMirrorBack,
  validateWayBack,
} from '../steps/live/live-steps.ts';
import { lookAtSource, lookAtTarget } from '../steps/look-for-open-files.ts';
import { publish } from '../steps/publish.ts';
import { repointTo } from '../steps/repoint.ts';
import { rollbackDigest } from '../steps/rollback-digest.ts';
import { swapBack, swapToFresh, swapToNew } from '../steps/swap.ts';
import { unfence } from '../steps/unfence.ts';
import { validateCopy, validateCopyBack } from '../steps/validate.ts';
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
  mirror: { before: [ifHostIsRecent, reportingPauses], run: startMirror },
  validate: { before: [ifHostIsRecent, reportingPauses], run: validateMirror },
  swap: { before: [ifHostIsRecent, reportingPauses], run: cutOver, after: [thenMeasureCopies] },
  probe: { run: hookOn('probe', 'new'), after: [thenMeasureRoom] },
  'soak-validate': { before: [reportingPauses], run: validateInSoak },
  finalize: {
    before: [reportingPauses],
    run: finalizeLive,
    after: [thenNameSurvivor, thenRepeatSizes],
  },

  'rollback-validate': { before: [reportingPauses, unlessTargetIsFull], run: validateWayBack },
  'rollback-swap': { before: [reportingPauses, unlessTargetIsFull], run: cutBack },
  discard: { before: [reportingPauses], run: dropMirror },
  'probe-back': {
    before: [reportingPauses],
    run: hookOn('probe', 'original'),
    after: [thenDeleteMirror],
  },
};

/** Mirrors `new` to a fresh instance at the paths of `original`, which has failed. */
const liveCopyBack: Table = {
  mirror: { before: [reportingPauses], run: startMirrorBack },
  validate: { before: [reportingPauses], run: validateMirrorBack },
};

const stopped: Table = {
  stop: {
    before: [unlessRecovering, notingDependents, ifStillAbsent],
    run: supervisedStop('original'),
    after: [thenRecordSource],
  },
  fence: { before: [unlessRecovering, parkVaultDb], run: fence, after: [thenRecordSource] },
  'stop-again': { run: hookOn('stop', 'original') },
  look: { run: lookAtSource, after: [thenRecordSource] },
  copy: { before: [makeRoomForCopy, writeNewVaultDb], run: copyForward },
  publish: { run: publish },
  validate: { run: validateCopy },
  'digest-again': { run: readAgain },
  swap: { run: swapToNew },
  repoint: { run: repointTo('to') },
  admit: {
    before: [ifNewIsSound, putVaultDbInPlace],
    run: admit,
    after: [thenNameVaultDb, thenMeasureCopies],
  },
  start: {
    before: [ifNewIsSound, unlessRecovering, ifVaultDbIsThere, makeRoomForSoak],
    run: withDependents('start', 'new'),
  },
  probe: {
    before: [restarting('start')],
    run: withDependents('probe', 'new'),
    after: [thenMeasureRoom],
  },
  finalize: { run: finalize, after: [thenNameSurvivor, thenNoteReplacement, thenRepeatSizes] },

  'rollback-stop': {
    before: [unlessRecovering, checkWayBack, notingDependents, ifStillAbsent],
    run: supervisedStop('new'),
  },
  'rollback-fence': { before: [unlessRecovering], run: fenceTarget },
  'rollback-stop-again': { run: hookOn('stop', 'new') },
  'rollback-look': { run: lookAtTarget },
  'rollback-digest': { run: rollbackDigest },
  'rollback-swap': { run: swapBack },
  discard: { before: [readWholeSource], run: discard },
  'repoint-back': { run: repointTo('from') },
  unfence: { before: [ifSourceIsWhole, putVaultDbInPlace], run: unfence },
  'start-back': {
    before: [ifSourceIsThere, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'original'),
  },
  'probe-back': {
    // The check covers only the probe, because the deletion makes its own.
    run: bodyOf({
      before: [ifSourceIsThere, restarting('start-back')],
      run: withDependents('probe', 'original'),
    }),
    after: [thenDeleteTarget],
  },

  'forward-digest': { run: forwardDigest },
  'forward-restore': { run: forwardRestore },
};

/** From `new`, which the node ran on, to a fresh instance at the paths of `original`. */
const stoppedCopyBack: Table = {
  copy: { before: [unlessNewIsLost], run: copyBack },
  publish: { before: [unlessDiskIsLost], run: publish },
  validate: { before: [unlessFreshIsLost], run: validateCopyBack },
  'digest-again': { before: [unlessFreshIsLost], run: readAgainInCopyBack },
  swap: { before: [unlessFreshIsLost], run: swapToFresh },
  admit: { before: [ifFreshIsSound, putVaultDbInPlace], run: admit, after: [thenNameVaultDb] },
  start: {
    before: [ifFreshIsSound, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'original'),
  },
  probe: {
    before: [restarting('start')],
    run: withDependents('probe', 'original'),
    after: [suspectFresh],
  },
};

const binary: Table = {
  stop: {
    before: [unlessRecovering, notingDependents, ifStillAbsent],
    run: supervisedStop('original'),
    after: [thenRecordState],
  },
  replace: { run: hookOn('replace', 'new') },
  start: {
    before: [ifNothingIsLost, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'new'),
  },
  probe: { before: [restarting('start')], run: withDependents('probe', 'new') },
  finalize: { run: nothingToRetire },

  'rollback-stop': {
    before: [unlessRecovering, checkWayBack, notingDependents, ifStillAbsent],
    run: supervisedStop('new'),
  },
  'replace-back': { run: hookOn('replace', 'original') },
  'start-back': {
    before: [ifNothingIsLost, unlessRecovering, ifVaultDbIsThere],
    run: withDependents('start', 'original'),
  },
  'probe-back': { before: [restarting('start-back')], run: withDependents('probe', 'original') },
};

export const stepTables: Readonly<Record<MigrationMode, Table>> = { live, stopped, binary };

const tablesByDirection = {
  forward: stepTables,
  back: { live: { ...live, ...liveCopyBack }, stopped: { ...stopped, ...stoppedCopyBack }, binary },
} as const;

/** The body of each phase, which chooses its row by the migration's mode and direction. */
export const stepBodies = Object.fromEntries(
  phaseNames.filter(isStepPhase).map((phase) => [phase, repeatable(byMode(phase))]),
) as Readonly<Record<StepPhase, StepBody>>;

function byMode(phase: StepPhase): StepBody {
  return (step) => {
    const { mode, direction } = step.guard.migration;
    const row = tablesByDirection[direction][mode][phase];
    assert(row !== undefined, `a ${mode} migration has no phase ${phase}`);
    return bodyOf(row)(step);
  };
}

function bodyOf({ before = [], run, after = [] }: Row): StepBody {
  return [...after, ...before.toReversed()].reduce((body, wrap) => wrap(body), run);
}

/** Runs the node's hook, and then starts the units that stopped with the node. */
function withDependents(hook: 'start' | 'probe', on: CopyName): StepBody {
  return thenDependents(hook, supervisedStart(hook, on));
}

/** Repeats the start, with its checks, if a resumed probe finds no process. */
function restarting(start: 'start' | 'start-back'): Wrapper {
  return (probe) => startingAgain(byMode(start), probe);
}

/** Finalizes a program upgrade. The storage did not move, so the source is the target. */
async function nothingToRetire(): Promise<StepEnding> {
  return { outcome: 'done', info: { retired: 'nothing' } };
}
