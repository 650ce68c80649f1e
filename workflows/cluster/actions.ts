/** Carries out what a rollout does next. */
import { workflowInfo } from '@temporalio/workflow';

import { contractVersion } from '../../core/ids.ts';
import { hasTrait } from '../../core/raft/programs.ts';
import { isSameRaftId } from '../../core/raft/raft-id.ts';
import type { ActionTable } from '../shared/actions.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import { unlessAbandoned, untilStored } from '../shared/audit-log.ts';
import { failureOn, hasFailedWith } from '../shared/failures.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { readWindow } from '../shared/windows.ts';
import type { ClusterActions } from './action.ts';
import { amend } from './amendment.ts';
import {
  beginLine,
  clusterLine,
  memberText,
  permitLine,
  rollbackLine,
  startLine,
} from './audit-lines.ts';
import { giveUpMs, isUntouched } from './blocked.ts';
import { checkMembers, checkNext } from './check-members.ts';
import { dropMember, giveUpDeleted } from './departures.ts';
import { recallRollback, takeOver, verifyRecord } from './earlier-run.ts';
import { checkBeforeFinalize } from './finalize-check.ts';
import { checkAgainMs } from './group-risk.ts';
import { memberAttemptOf, memberMigrationId } from './member-input.ts';
import {
  candidateOf,
  hasFailedToStart,
  isGoingBack,
  isOpen,
  isSoaking,
  type Member,
} from './members.ts';
import type { MemberMigrations } from './migrations.ts';
import { alarmMs } from './next-action.ts';
import { preflight } from './preflight.ts';
import { takeOrder, type ClusterLog } from './requests.ts';
import { allFound, beginSecondStep } from './results.ts';
import { rules } from './rules.ts';
import { noteFinding, rollbackOf, rollsBackAll } from './stages.ts';
import {
  memberNamed,
  membersAt,
  rollBack,
  rolloutOf,
  takeRollout,
  sendOrder,
  type ClusterState,
} from './state.ts';
import { nextRound } from './step-downs.ts';

/**
 * A member that has not begun the permitted step by then asks again, and the group is checked
 * again.
 */
const permitMs = 60_000;

/** An agent that responds within this time was not down, but cannot report its replica's state. */
const atOnceMs = 1_000;

/** How often a blocked rollout looks whether another migration of a member has ended. */
const openMigrationMs = 60_000;
/** How many times the rollout checks whether another migration of a member is running. */
const asks = 4;

/** The context that the actions of a run share. */
export interface ClusterRun {
  readonly state: ClusterState;
  readonly migrations: MemberMigrations;
  readonly log: ClusterLog;
  isReadingWindow: boolean;
}

export const clusterActions: ActionTable<ClusterRun, ClusterActions> = {
  wait: ({ state }, { untilMs }) => wait(state, untilMs),

  async 'wait-for-agents'({ state }, { hosts, waiting }) {
    const seen = state.news;
    const beganMs = Date.now();
    const hasNews = () => state.news !== seen || workflowInfo().continueAsNewSuggested;
    await untilOneIsBack(hosts, hasNews, giveUpMs(state));
    if (Date.now() - beganMs < atOnceMs) {
      await untilNews(state, checkAgainMs(state, waiting, Date.now()));
    }
    noteFinding(state, { away: [] });
  },

  async 'read-rollout'({ state, log }) {
    const { rollout } = state.request;
    if (rollout.kind === 'given') return;
    const { snapshot, cluster, rolloutId } = rollout;
    const reading = untilStored(state, () =>
      storeCalls().readClusterRollout({ snapshot, cluster }),
    );
    const read = await unlessAbandoned(state, reading);
    if (read === null || state.abandon !== null) return;
    const early = state.lifecycle.is === 'unread' ? state.lifecycle.early : [];
    takeRollout(state, rolloutId === undefined ? read : { ...read, rolloutId });
    log.add(startLine(state, workflowInfo().firstExecutionRunId));
    for (const order of early) takeOrder(state, log, order);
  },

  'await-store': ({ state }) => untilNews(state),

  'take-over'({ state, log }, { recalled }) {
    const by = takeOver(state, recalled);
    const key = workflowInfo().firstExecutionRunId;
    if (by !== null) log.add(clusterLine(state, { by, action: 'resume', reason: '', key }));
  },

  amend({ state }, { members }) {
    amend(state, members);
    if (state.fleet.coordinator !== null && rules.marksAmendmentInFleet()) state.isAmended = true;
  },

  async drop({ state, migrations }, { member: name }) {
    const member = theMember(state, name);
    await migrations.giveUp(member);
    dropMember(state, member);
  },

  'give-up-deleted': ({ state }, { by }) => giveUpDeleted(state, by),

  'go-on': ({ state }) => allFound(state),

  /**
   * Finds the migrations of an earlier run. Records name the migrations that have begun; others may
   * be waiting to begin.
   */
  async 'find-members'({ state, migrations }) {
    const { rolloutId } = rolloutOf(state);
    const checked = await checkMembers(state);
    const members = checked.members.filter(({ member }) => !theMember(state, member).givenUp);
    const away = members
      .filter(({ isAway }) => isAway)
      .map(({ member, problem }) => {
        return { host: theMember(state, member).spec.host, reason: `${member}: ${problem ?? ''}` };
      });
    noteFinding(state, { away });
    if (away.length > 0) return;
    if (state.keeping !== undefined && state.isVerified !== true) {
      const open = members.filter(({ binding }) =>
        memberAttemptOf(binding?.migrationId ?? null, rolloutId),
      );
      await Promise.all(open.map(({ member }) => verifyRecord(state, theMember(state, member))));
      if (state.refusal !== undefined) return;
      state.isVerified = true;
    }
    for (const { member: name, binding } of members) {
      const member = theMember(state, name);
      const { contact } = member;
      const migrationId = binding?.migrationId ?? binding?.lastEnded ?? null;
      const earlier = memberAttemptOf(migrationId, rolloutId);
      if (member.report !== null || isOpen(member) || (member.isLeftOut && state.keeping)) continue;
      if (earlier !== null) {
        Object.assign(member, earlier, { migrationId, stage: 'moving' });
        contact.isRecalled = binding?.migrationId == null;
        if (!contact.isRecalled && rules.tracksRecords(state)) member.isRecorded = 'yes';
        if (state.keeping !== undefined && binding && !contact.isRecalled) {
          // A rollback that has not stopped its node would stop one more.
          member.isFoundSettled = binding.rollingBack
            ? binding.phase !== 'rollback-stop'
            : isSoaking(binding);
          if (binding.rollingBack) recallRollback(state, member);
        }
        // If its run fails, a retry must read the outcome again, and not begin the migration anew.
        if (contact.isRecalled && rules.recallsAgain()) member.isRecorded ??= 'maybe';
        // A report that arrived before the record was read was not kept, so request one at once.
        if (contact.sinceMs > 0 && rules.asksFoundMember()) contact.sinceMs = 0;
      } else if (contact.state !== 'heard') {
        const first = memberMigrationId({ rolloutId, step: 'storage', attempt: 1 });
        await migrations.ask(member, first);
        if (contact.tries >= asks) contact.state = 'heard';
      }
    }
    noteFinding(state, { hasAsked: true });
  },

  attach: ({ state, migrations }, { member }) => migrations.attach(theMember(state, member)),
  preflight: ({ state, migrations }) => preflight(state, (member) => migrations.hasOther(member)),
  'check-group': ({ state }) => checkNext(state),

  /** Reads the window outside the loop, so that a rollback does not wait for the store. */
  async 'read-window'(run) {
    const { state } = run;
    const { windows } = rolloutOf(state).policy;
    if (!run.isReadingWindow) {
      run.isReadingWindow = true;
      void untilStored(state, () => readWindow(windows)).then((window) => {
        state.window = window;
        state.news += 1;
        run.isReadingWindow = false;
      });
    }
    await wait(state);
  },

  async transfer({ state, log }, { from, to, isRollback }) {
    const { spec } = theMember(state, from);
    const leader = state.group?.members.find(({ member }) => member === from)?.raft;
    const { term = '', commitIndex = '', members: peers = [] } = leader ?? {};
    const reason = hasTrait(leader ?? null, 'stepsDown')
      ? `${from} steps down, at index ${commitIndex}`
      : `${from} to ${to}, in term ${term}`;
    const line = clusterLine(state, { action: 'transfer-leadership', reason });
    if (isRollback) log.add(line);
    else if (!(await log.permits(line))) return;
    const { cluster, rolloutId } = rolloutOf(state);
    const replica = { cluster, member: from };
    const declared = theMember(state, to).spec.raftId;
    // The leader is sent the id as its own configuration spells it.
    const raftId = peers.find((peer) => isSameRaftId(peer.raftId, declared))?.raftId ?? declared;
    const request = { contractVersion, agentId: spec.agentId, replica, to: raftId };
    const order = { rolloutId, ...signedOf(state) };
    state.isTouched = true;
    let problem: string | null = null;
    let isImpossible = false;
    try {
      await agentCalls(spec.host).ask.transferLeadership({ ...request, ...order });
    } catch (error) {
      problem = failureOn(spec.host, error).reason;
      isImpossible =
        hasFailedWith(error, ['member.no-adapter', 'member.cannot-transfer']) &&
        rules.notesImpossibleTransfer();
    }
    const round = rules.countsStepDowns()
      ? nextRound(state, { from, isRollback }, term)
      : undefined;
    state.transfer = { atMs: Date.now(), problem, from, isImpossible, round };
  },

  'hold-leader'({ state, log }) {
    const { round, from, atMs } = state.transfer;
    state.transfer = { ...state.transfer, round: round && { ...round, isHeld: true } };
    const reason = `${from} is the leader again after each step-down`;
    log.add(clusterLine(state, { action: 'stop', reason, key: `${atMs}` }));
  },

  async begin({ state, log, migrations }, { member: name }) {
    const member = theMember(state, name);
    delete state.finalizeRefusal;
    delete state.mayBeUnhealthy;
    if (await log.permits(beginLine(state, member))) await migrations.attach(member);
  },

  async permit({ state, log }, { member: name, proof }) {
    const member = theMember(state, name);
    const closesMs = state.window?.changesAtMs ?? null;
    const line = permitLine(state, { member, proof, untilMs: closesMs });
    if (!(await log.permits(line))) return;
    const nowMs = Date.now();
    const by = state.approvedBy ?? state.earlier?.approvedBy ?? rolloutOf(state).requestedBy;
    if (rules.tracksRecords(state)) member.isRecorded ??= 'maybe';
    member.granted = { digest: proof?.digest ?? '', atMs: nowMs };
    if (proof === null) {
      const notAfterMs = Math.min(closesMs ?? Infinity, nowMs + permitMs);
      sendOrder(state, member, { order: 'begin', by, notAfterMs });
    } else {
      const until = closesMs === null ? {} : { notAfterMs: closesMs };
      // A stopped member is already out of the group, and the cutover is its way back in.
      const checked = candidateOf(member).staysUp ? { checkedUntilMs: nowMs + permitMs } : {};
      sendOrder(state, member, { order: 'approveCutover', by, proof, ...until, ...checked });
    }
  },

  async 'roll-back'({ state, log, migrations }, { member: name, back }) {
    const member = theMember(state, name);
    const { by, reason } = back;
    log.add(rollbackLine(state, member, back));
    member.reason = back.next === 'again' ? null : reason;
    member.back = { ...(member.back ?? back), sentMs: Date.now() };
    if (!isOpen(member)) await migrations.attach(member);
    // If it were resumed before it has begun to roll back, it would take another step forward.
    if (!rules.resumesAfterRollbackOrder(state)) sendOrder(state, member, { order: 'resume', by });
    sendOrder(state, member, { order: 'rollback', by, reason });
    if (rules.resumesAfterRollbackOrder(state)) sendOrder(state, member, { order: 'resume', by });
  },

  async 'handle-failure'({ state, log }, { member: name }) {
    const member = theMember(state, name);
    const { onFailure, undoFailedStart } = rolloutOf(state).policy;
    const isUndone =
      onFailure === 'rollback-replica' || (undoFailedStart === true && hasFailedToStart(member));
    const reason = `${member.spec.member} failed: ${member.reason ?? ''}`;
    const decision = { by: 'quorumshift', reason };
    member.isHandled = true;
    // The member may begin its soak again.
    if (state.finalizeRefusal)
      state.finalizeRefusal = { ...state.finalizeRefusal, repeatsFor: null };
    // Each failure of the same migration gets its own line.
    const key = `${member.report?.waiting?.sinceMs ?? ''}`;
    const text = `${memberText(state, member)}: ${member.reason ?? ''}`;
    log.add(clusterLine(state, { action: 'stop', reason: text, key }));
    if (onFailure === 'rollback-cluster') rollBack(state, null, decision);
    else if (isUndone && isOpen(member) && !isGoingBack(member)) {
      log.add(rollbackLine(state, member, decision));
      sendOrder(state, member, { order: 'rollback', ...decision, reason: member.reason ?? reason });
    }
  },

  async 'leave-out'({ state, log }, { reason }) {
    const pending = membersAt(state, 'pending');
    const names = pending.map(({ spec }) => spec.member).join(', ');
    log.add(clusterLine(state, { action: 'leave-out', reason: `${names}: ${reason}` }));
    for (const member of pending) Object.assign(member, { stage: 'skipped', reason });
  },

  async 'give-up'({ state, log }, { reason }) {
    const { subject, id: startId } = startLine(state, workflowInfo().firstExecutionRunId);
    const request = { subject, startId, rolloutId: rolloutOf(state).rolloutId };
    if (await untilStored(state, () => storeCalls().wasTouched(request))) {
      state.isTouched = true;
      // Its fleet must learn that it cannot be skipped.
      state.fleet.asked += 1;
      return;
    }
    const { members } = await checkMembers(state);
    const isTouching = (id: string): boolean =>
      memberAttemptOf(id, request.rolloutId) !== null || !rules.isBlockedByOthers(state);
    if (
      members.flatMap(({ binding }) => binding?.migrationId ?? []).some(isTouching) ||
      !isUntouched(state)
    ) {
      state.giveUpAfterMs = Date.now() + openMigrationMs;
      return;
    }
    log.add(clusterLine(state, { action: 'leave-out', reason: `all members: ${reason}` }));
    for (const member of membersAt(state, 'pending'))
      Object.assign(member, { stage: 'skipped', reason });
    state.gaveUp = reason;
  },

  async 'end-soak'({ state, log }) {
    const soaking = membersAt(state, 'soaking');
    const reason = soaking.map((member) => memberText(state, member)).join(', ');
    if (!(await log.permits(clusterLine(state, { action: 'finalize', reason })))) return;
    const by = rolloutOf(state).requestedBy;
    for (const member of soaking) member.final ??= { by, sentMs: null, isAutomatic: true };
  },

  'finalize-again'({ state }, { by }) {
    for (const member of membersAt(state, 'soaking'))
      member.final ??= { by, sentMs: null, isAutomatic: true };
  },

  async finalize({ state }) {
    if (rules.checksBeforeFinalize() && !(await checkBeforeFinalize(state))) return;
    for (const member of membersAt(state, 'soaking')) {
      if (member.final === null || member.givenUp) continue;
      const { by } = member.final;
      member.final = { by, sentMs: Date.now() };
      sendOrder(state, member, { order: 'complete', by });
    }
  },

  'begin-second-step'({ state }) {
    beginSecondStep(state);
    if (state.preflight.is === 'passed') state.preflight = { is: 'due' };
    // It holds no slot while it soaks, so it takes one again.
    state.needsSlot = true;
    // The rollback came too late for members that were being finalized, but not for this step.
    const rollback = rollsBackAll(state) ? rollbackOf(state) : null;
    if (rollback !== null && rules.rollsBackSecondStep(state)) rollBack(state, null, rollback);
  },
};

function theMember(state: ClusterState, name: string): Member {
  const member = memberNamed(state, name);
  if (member === undefined) throw new Error(`no member ${name}`);
  return member;
}

function wait(state: ClusterState, untilMs = Infinity): Promise<void> {
  return untilNews(state, Math.min(untilMs, alarmMs(state, Date.now())));
}
