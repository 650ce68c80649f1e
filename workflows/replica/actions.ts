/** Carries out a migration's actions, which are calls to its machine's agent and to group locks. */
import { CancellationScope, condition, isCancellation, workflowInfo } from '@temporalio/workflow';

import { replicaText } from '../../core/ids.ts';
import { withoutNotes } from '../../core/migration/machine-notes.ts';
import { addOverrideOnce, addOverrides, hasOverride } from '../../core/migration/overrides.ts';
import { waitingMember } from '../../core/migration/rescue.ts';
import { phases, type StepPhase } from '../../core/phases.ts';
import { carryOut, type ActionTable } from '../shared/actions.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import {
  failureOf,
  failureOn,
  hasFailedWith,
  hasRunOutOfSpace,
  requirePassed,
  type Failure,
} from '../shared/failures.ts';
import type { HoldCheck } from '../shared/hold-check.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { continueEarlier } from './checkpoint.ts';
import { isPaused } from './decisions.ts';
import { noteRelease, readRelease } from './earlier-agent.ts';
import { probeUnlessSkipped } from './excused-probe.ts';
import { findGroups, releaseLocks, requestLock, type LockRun } from './group-locks.ts';
import { expectAlarms, noteAlarms, noteAlarmsOfStep } from './host-alarms.ts';
import { noteRefusedStep } from './local-pause.ts';
import { nextAction, type ReplicaAction, type ReplicaActions } from './next-action.ts';
import { checkStop, readNode } from './node-checks.ts';
import { forgetRecord, foundRecord, isContested, isOwned } from './ownership.ts';
import { noteLocalPause } from './parts/controls.ts';
import { decide, withdraw } from './parts/decided.ts';
import {
  hasJustEnded,
  noteBeginning,
  noteEnd,
  noteFindings,
  noteJournaled,
} from './parts/steps.ts';
import { dropProblem, noteProblem, noteRecordRead } from './parts/trouble.ts';
import { noteFailedStart, repeatStart } from './repeated-start.ts';
import {
  afterEnd,
  afterFailure,
  afterOwn,
  afterProbe,
  afterRepairFound,
  afterRollbackCancelled,
  afterSilence,
  afterStep,
  problemOf,
  takeView,
} from './results.ts';
import { afterReversion, isReverted, showFound } from './reversion.ts';
import { afterOtherComputer, afterRollCall, askAgents } from './second-agent.ts';
import { noteProbed } from './soak-time.ts';
import { noteFreeSpace, noteFreeSpaceOfStep, watchSpace } from './space-watch.ts';
import {
  isSoaking,
  phaseOf,
  requestedDirection,
  skipsHealthCheck,
  type ReplicaState,
} from './state.ts';
import { addresseeOf, nextStepRequest } from './step-request.ts';

/** An agent that responds within this time was not down, so something else is wrong there. */
const atOnceMs = 1_000;
const retryMs = 10_000;

/** The context that the actions of a run share. */
export interface ReplicaRun extends LockRun {
  /** How often this run has claimed the replica. The count is part of each claim's name. */
  claims: number;
  readonly holdCheck: HoldCheck;
}

/**
 * Carries out an action, and records its failure in the state for the next decision.
 * @returns the error that ends the run if the replica was refused before any change; otherwise null
 */
export async function attempt(
  run: ReplicaRun,
  action: Exclude<ReplicaAction, { readonly do: 'end' }>,
): Promise<unknown> {
  const { state } = run;
  const { machine, view } = state;
  const { resumes } = state.controls;
  try {
    await carryOut(actions, run, action);
    if (!('waiting' in action)) machine.away = null;
  } catch (error) {
    const failure = failureOf(error);
    if (failure.kind === 'cancelled' || afterSilence(state, failure, Date.now())) return null;
    if (noteRefusedStep(state, error)) {
      // The step has not begun, so undo the phase that `step` sets in advance for a finalize.
      state.view = view;
      machine.away = null;
    } else if (failure.kind === 'other-computer') afterOtherComputer(state);
    else if (isOfReversion(state, failure)) afterReversion(state, failure);
    else if (failure.kind === 'serves-again') delete state.node.verdict;
    else if (failure.kind === 'superseded') {
      // The record decides who owns the replica, so read the record again.
      forgetRecord(machine);
    } else if (!isOwned(machine)) return error;
    else {
      await readAgain(run, view);
      const isResumed = state.controls.resumes !== resumes;
      const known = { isResumed, isComparison: isComparison(state, action), nowMs: Date.now() };
      if (!isResumed) delete state.soak.mayBeUnhealthy;
      if (!isRefusedOrder(error)) afterFailure(state, failure, known);
      else if (!isResumed) dropRequest(state, action, failure);
      noteFailedStart(state, error);
    }
  }
  if (state.trouble.problem === null || isTurning(state, action)) dropProblem(state);
  return null;
}

function isOfReversion({ reversion }: ReplicaState, { code }: Failure): boolean {
  return reversion !== undefined || code === 'record.reverted';
}

/**
 * Whether the action is a comparison in the soak. The phase alone does not tell, because the record
 * stays in `soak-validate` after a cancelled comparison.
 */
function isComparison(state: ReplicaState, action: ReplicaAction): boolean {
  if (phaseOf(state) !== 'soak-validate') return false;
  return action.do === 'step' && action.phase === 'soak-validate';
}

function isRefusedOrder(error: unknown): boolean {
  return hasFailedWith(error, ['order.refused']);
}

/**
 * Drops a request that the machine has refused. An operator can repeat it, or resume without it.
 */
function dropRequest(state: ReplicaState, action: ReplicaAction, failure: Failure): void {
  if (action.do === 'change-direction') withdraw(state, action.to);
  else if (action.do === 'accept') withdraw(state, 'acceptance');
  else withdraw(state, 'approval', 'complete');
  noteProblem(state, state.trouble.suspended?.problem ?? problemOf(failure));
}

/**
 * Whether the other direction was requested while the step ran. The step's failure then needs no
 * operator.
 */
function isTurning(state: ReplicaState, action: ReplicaAction): boolean {
  const isRequested = action.do === 'step' && requestedDirection(state) !== null;
  const isSuspended = state.trouble.hasTurned && isSoaking(state);
  return isRequested && !isSuspended;
}

const actions: ActionTable<ReplicaRun, ReplicaActions> = {
  wait: ({ state }, { untilMs }) => untilNews(state, untilMs),

  async 'wait-for-agent'({ state }) {
    const beganMs = Date.now();
    const isOver = () =>
      nextAction(state, Date.now()).do !== 'wait-for-agent' ||
      workflowInfo().continueAsNewSuggested;
    if (!(await untilOneIsBack([state.input.host], isOver))) return;
    const nowMs = Date.now();
    const retryAtMs = nowMs - beganMs < atOnceMs ? nowMs + retryMs : nowMs;
    state.machine.away = { what: 'agent', retryAtMs };
  },

  async 'wait-for-recovery'({ state }, { untilMs }) {
    await untilNews(state, untilMs);
    forgetRecord(state.machine);
  },

  async 'roll-call'({ state, calls }) {
    afterRollCall(state, await askAgents(calls), Date.now());
  },

  'read-release': readRelease,

  async 'read-record'({ state, calls }) {
    const { machine, input } = state;
    const { agentId, computer, version } = await calls.ask.ping();
    noteRelease(state, version);
    machine.agentId ??= agentId;
    if (computer !== undefined) machine.computer ??= computer;
    const found = await calls.ask.readBinding(addresseeOf(state));
    if (isReverted(state)) showFound(state, found);
    machine.ownership = { is: 'read', isContested: isContested(machine), found };
    if (found?.migrationId === input.migrationId) machine.mode = found.mode ?? 'stopped';
  },

  async preflight({ state, calls }) {
    const { input, machine, rollout } = state;
    const isFirst = machine.checkedMs === undefined && state.reversion === undefined;
    const isSingleStart = isFirst && !rollout.isMember && rollout.coordinator === null;
    const answer = await calls.measure.preflight({
      ...addresseeOf(state),
      input,
      site: addOverrides(state.controls),
      ...(isSingleStart && { isSingleStart }),
    });
    noteFindings(state, answer.findings);
    requirePassed(replicaText(input.replica), answer.findings);
    machine.mode = answer.mode;
    machine.plannedStopSeconds = answer.plannedStopSeconds;
    machine.isChecked = true;
    machine.checkedMs = Date.now();
  },

  'read-freezes'({ state, holdCheck }) {
    void holdCheck.ask();
    return untilNews(state);
  },
  'check-stop': checkStop,
  'read-node': (run) => readNode(run),

  async 'find-adoption'({ state, calls }) {
    const found = await calls.ask.readBinding(addresseeOf(state)).catch((error: unknown) => {
      if (isOfReversion(state, failureOf(error))) throw error;
      return null;
    });
    noteRecordRead(state, Date.now());
    if (found !== null) noteLocalPause(state, found);
    if (found?.lastEnded !== state.input.migrationId) return;
    state.machine.ownership = { is: 'read', isContested: true, found };
    dropProblem(state);
  },

  async 'read-local-pause'({ state, calls }) {
    const found = await calls.ask.readBinding(addresseeOf(state));
    noteLocalPause(state, found ?? {});
    // An operator may have run `recover` or `adopt` during the pause, which changes the lease.
    if (found?.lease !== state.view?.lease) forgetRecord(state.machine);
  },

  'forget-record': ({ state }) => {
    delete state.machine.lostLease;
    forgetRecord(state.machine);
  },

  'withdraw-rollback': ({ state }) => {
    const { startedMs, watchedMs, unwatchedMs, isUnwatched, isOver } = state.soak;
    cancelRollback(state);
    Object.assign(state.soak, { startedMs, watchedMs, unwatchedMs, isUnwatched, isOver });
  },
  rescue({ state }) {
    const reason = 'its rollout did not permit the cutover in time';
    decide(state, 'rollback', { by: waitingMember, reason });
    state.rescue.isRescued = true;
  },
  'repeat-start': repeatStart,
  'watch-space': watchSpace,
  'find-groups': findGroups,
  'request-lock': requestLock,
  'release-locks': releaseLocks,

  async own(run) {
    const { state, calls } = run;
    const { input, inputDigest, machine } = state;
    run.claims += 1;
    const found = foundRecord(machine);
    const isNew = found?.migrationId !== input.migrationId;
    const answer = await calls.change.own({
      agentId: addresseeOf(state).agentId,
      ...(machine.computer !== undefined && { computer: machine.computer }),
      input,
      inputDigest,
      // A repeated request under this name gets the same response from the machine.
      claim: `${workflowInfo().runId}/${run.claims}`,
      expectedLease: foundRecord(machine)?.lease ?? 0,
      ...(state.reversion
        ? { site: addOverrideOnce({}, 'reverted-machine', true) }
        : { lastSeen: state.lastSeen }),
      ...(state.node.roster && machine.mode === 'stopped' && { isApproved: true }),
      ...(state.rescue.isDefault && { rescues: true }),
      ...(isPaused(state) && { holds: true }),
      ...signedOf(state),
    });
    if (answer.journaled !== undefined) {
      const { startedMs, ...downtime } = answer.journaled;
      state.startedMs = Math.min(startedMs, state.startedMs);
      noteJournaled(state, downtime, Date.now());
    }
    noteLocalPause(state, answer);
    // Notify about a rescue only if this workflow owned the replica before. After an interruption,
    // the output of the operator's resume shows the state of the nodes.
    if (answer.rescue && state.view !== null) state.rescue.found = answer.rescue;
    if (answer.kind === 'owned') {
      if (isNew) machine.isUntouched = true;
      if (answer.declinesRescue) state.rescue.isDefault = false;
      if (answer.isRescued && state.rescue.isDefault) state.rescue.isRescued = true;
      afterOwn(state, answer, Date.now());
      continueEarlier(state, found);
      return expectAlarms(state);
    }
    afterEnd(state, answer.result);
    if (answer.isRescued && state.decided.rollback === null) {
      state.rescue.isRescued = true;
      state.reason = 'its agent lost the workflow, and started the node on its source';
    }
  },

  async 'change-direction'({ state, calls }, { to }) {
    const { by, reason } = state.decided[to] ?? { by: '', reason: '' };
    const request = { ...nextStepRequest(state), by, reason, ...signedOf(state) };
    if (to === 'rollback') {
      afterStep(state, await calls.change.decideRollback(request), Date.now());
      return;
    }
    const answer = await calls.change.decideForward(request);
    cancelRollback(state);
    afterStep(state, answer, Date.now());
  },

  async accept({ state, calls }, { acceptance }) {
    const request = { ...nextStepRequest(state), ...acceptance, ...signedOf(state) };
    const answer = await calls.change.decideAccept(request);
    withdraw(state, 'acceptance');
    afterStep(state, answer, Date.now());
  },

  /** Runs one step on the machine. A request that makes bulk work pointless cancels the step. */
  async step({ state, calls }, { phase }) {
    // From here on, the workflow accepts no rollback, because the machine would refuse it too.
    if (phase === 'finalize' && state.view !== null) state.view = { ...state.view, phase };
    const needsOrder =
      phase === 'swap' || phase === 'finalize' || hasOverride(state.controls, 'trim-source');
    const signed = needsOrder ? signedOf(state) : {};
    const { verdict, hasAdapter } = state.node;
    const isUnchecked = hasAdapter === true || state.locks.held.some((lock) => lock.isForAbsent);
    const absent = verdict?.isAbsent === true && isUnchecked && ({ onlyIfAbsent: true } as const);
    const request = {
      ...nextStepRequest(state),
      ...decidedBy(state, phase),
      ...signed,
      ...(['stop', 'copy', 'probe'].includes(phase) && { site: addOverrides(state.controls) }),
      ...(phase === 'finalize' && {
        site: addOverrideOnce(state.controls, 'unhealthy-node', skipsHealthCheck(state)),
      }),
      ...absent,
      ...(state.trouble.resumedIn === phase &&
        phases[phase].node === 'started' &&
        ({ startsAgain: true } as const)),
      ...(hasJustEnded(state, 'validate', Date.now()) && ({ followsValidation: true } as const)),
    };
    // A step may change the node, so earlier answers about the node no longer count.
    delete state.node.verdict;
    delete state.node.readMs;
    delete state.machine.isUntouched;
    noteBeginning(state, phase, Date.now());
    const scope = new CancellationScope();
    const running = scope.run(() => calls.step(phase)(request));
    let hasEnded = false;
    const isPointless = () =>
      requestedDirection(state) !== null ||
      state.decided.abandon !== null ||
      (phase === 'soak-validate' && state.decided.complete !== null);
    if (phases[phase].kind === 'bulk')
      void condition(() => hasEnded || isPointless()).then(() => scope.cancel());
    try {
      const answer = await running;
      afterStep(state, answer, Date.now());
      noteFreeSpaceOfStep(state, answer.result);
      noteAlarmsOfStep(state, answer.result);
    } finally {
      hasEnded = true;
      noteEnd(state, { phase, outcome: null }, Date.now());
    }
  },

  async probe({ state, calls }) {
    const { input, view, soak } = state;
    const { migrationId } = input;
    const { probedMs } = soak;
    const askedMs = Date.now();
    soak.probedMs = askedMs;
    const request = { ...addresseeOf(state), migrationId, lease: view?.lease ?? 0 };
    try {
      const site = addOverrides(state.controls);
      const { failure, isRepair, setting, seen, lastSeen, alarms, ...disk } =
        await probeUnlessSkipped(state, () => calls.probe.checkSoak({ ...request, site }));
      delete soak.isUnanswered;
      noteProbed(state, askedMs, Date.now());
      state.lastSeen ??= lastSeen;
      noteFreeSpace(state, disk);
      noteAlarms(state, alarms);
      soak.setting = setting ? setting : undefined;
      soak.seen = seen ?? soak.seen;
      if (isRepair) afterRepairFound(state, failure ?? '');
      else afterProbe(state, failure);
    } catch (error) {
      if (isCancellation(error)) throw error;
      const { kind, reason } = failureOn(input.host, error);
      if (kind === 'other-computer' || noteRefusedStep(state, error)) {
        soak.probedMs = probedMs;
        throw error;
      }
      if (isOfReversion(state, failureOf(error))) throw error;
      if (kind === 'superseded' && phaseOf(state) === 'soak') throw error;
      // After a failed comparison the machine refuses probes. Keep the comparison's reason.
      if (kind === 'superseded') return;
      // The machine does not respond, which says nothing about how the replica serves.
      soak.problem = reason;
      if (kind === 'agent-away') soak.isUnanswered = true;
      // A probe cannot even begin if the state directory is on the disk that has filled.
      if (hasRunOutOfSpace(error) && !state.space) noteFreeSpace(state, { space: { low: null } });
    }
  },
};

function cancelRollback(state: ReplicaState): void {
  afterRollbackCancelled(state);
  state.rescue.isRescued = false;
  const isMember = state.rollout.coordinator !== null;
  if (isMember) state.rollout.cancelledMs = Date.now();
}

/**
 * The operator who allowed the step, if the step needs a decision. The machine's journal records
 * the name.
 */
function decidedBy({ decided }: ReplicaState, phase: StepPhase): { readonly decidedBy?: string } {
  const { approval, complete } = decided;
  if (phase === 'swap' && approval !== null) return { decidedBy: approval.by };
  if (phase === 'finalize' && complete !== null) return { decidedBy: complete.by };
  return {};
}

/**
 * Reads the record again after a failure, because the record decides which actions are possible.
 */
async function readAgain(
  { state, calls }: ReplicaRun,
  before: ReplicaState['view'],
): Promise<void> {
  const found = await calls.ask.readBinding(addresseeOf(state)).catch(() => null);
  if (found !== null) noteLocalPause(state, found);
  const view = found && withoutNotes(found);
  // A refused finalize has not begun, so a rollback is offered. The machine may still refuse the
  // rollback.
  if (view === null && before?.phase !== state.view?.phase) state.view = before;
  const isSame = view?.lease === state.view?.lease;
  if (view?.migrationId === state.input.migrationId && isSame) takeView(state, view, Date.now());
}
