/** Carries out the actions of a cluster's rollout. */
import { workflowInfo } from '@temporalio/workflow';

import { idsOf } from '../../core/decisions/decision.ts';
import { contractVersion } from '../../core/ids.ts';
import { memberAttemptOf, memberMigrationId } from '../../core/migration/member-input.ts';
import { safeguardsOf } from '../../core/migration/safeguards.ts';
import { noWritesOf } from '../../core/raft/no-writes.ts';
import { hasTrait } from '../../core/raft/programs.ts';
import { isSameRaftId } from '../../core/raft/raft-id.ts';
import type { ActionTable } from '../shared/actions.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { untilOneIsBack } from '../shared/agent-return.ts';
import { unlessAbandoned, untilStored } from '../shared/audit-log.ts';
import { runHolds, unliftedText } from '../shared/decisions.ts';
import { failureOn, hasFailedWith } from '../shared/failures.ts';
import { nextFreezeMs } from '../shared/hold-check.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { needsStore } from '../shared/stored-run.ts';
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
import { takeOver, verifyRecord } from './checkpoint.ts';
import { dropMember, giveUpDeleted } from './departures.ts';
import { checkBeforeFinalize } from './finalize-check.ts';
import { checkAgainMs } from './group-risk.ts';
import { askAtOnce, awaitOnlyOutcome, stopAsking } from './member/contact.ts';
import { markHandled } from './member/failure.ts';
import {
  decideFinalize,
  grantPermission,
  noteFinalizeSent,
  noteNoWrites,
} from './member/ordered.ts';
import { adoptMigration, becomeSkipped, noteRollbackSent } from './member/progress.ts';
import { noteRecorded } from './member/record.ts';
import { isGone } from './member/removal.ts';
import { candidateOf, hasFailedToStart, isGoingBack, isOpen, type Member } from './members.ts';
import type { MemberMigrations } from './migrations.ts';
import { alarmMs } from './next-action.ts';
import { rollbackOrder, sendOrder } from './orders.ts';
import { endEarly, noteTouched, postponeEarlyEnd } from './parts/early-end.ts';
import { forgetFinalize, stopRepeatingFinalize } from './parts/finalizing.ts';
import { noteAmended, oweReport, requireSlot } from './parts/fleet-link.ts';
import { noteFinding, requirePreflight, rollbackOf, rollsBackAll } from './parts/stages.ts';
import { noteVerified } from './parts/takeover.ts';
import { holdLeader, noteTransfer } from './parts/transfer.ts';
import { preflight } from './preflight.ts';
import type { ClusterLog } from './requests.ts';
import { allFound, beginSecondStep } from './results.ts';
import { rollBack } from './rollbacks.ts';
import { repeatRequests, takeOrder } from './serving.ts';
import {
  memberNamed,
  membersAt,
  noteWindow,
  rolloutOf,
  takeRollout,
  type ClusterState,
} from './state.ts';
import { nextRound } from './step-downs.ts';
import { restoreFailures, restoreRollback, restoreSoaking } from './stored-members.ts';

/** A permission expires after this time. The member then asks again, and the group is rechecked. */
const permitMs = 60_000;

/** An agent that responds within this time was not down, but cannot report its replica's state. */
const atOnceMs = 1_000;

/** How often a blocked rollout checks whether another migration of a member has ended. */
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
    const read = await unlessAbandoned(state.controls, reading);
    if (read === null || state.controls.abandon !== null) return;
    const { lifecycle } = state.stages;
    const early = lifecycle.is === 'unread' ? lifecycle.early : [];
    takeRollout(state, rolloutId === undefined ? read : { ...read, rolloutId });
    log.add(startLine(state, workflowInfo().firstExecutionRunId));
    for (const order of early) takeOrder(state, log, order);
  },

  'await-store': ({ state }) => untilNews(state),

  'take-over'({ state, log }, { recalled }) {
    const { abandon } = state.controls;
    takeOver(state, recalled);
    const key = workflowInfo().firstExecutionRunId;
    if (abandon === null && state.controls.abandon !== null)
      log.add(clusterLine(state, { action: 'abandon', reason: unliftedText, key }));
    if (recalled.difference === null) repeatRequests(state, log);
  },

  amend({ state }, { members }) {
    amend(state, members);
    if (state.fleet.coordinator !== null) noteAmended(state);
  },

  async drop({ state, migrations }, { member: name }) {
    const member = theMember(state, name);
    await migrations.giveUp(member);
    dropMember(state, member);
  },

  'give-up-deleted': ({ state }, { by }) => giveUpDeleted(state, by),

  'go-on'({ state, log }) {
    allFound(state);
    restoreFailures(state);
    if (!needsStore(state)) repeatRequests(state, log);
  },

  /**
   * Finds the migrations of an earlier run. The binding records name the migrations that have
   * begun. Other migrations may still be waiting to begin.
   */
  async 'find-members'({ state, migrations }) {
    const { rolloutId } = rolloutOf(state);
    const checked = await checkMembers(state);
    const members = checked.members.filter(({ member }) => !isGone(theMember(state, member)));
    const away = members
      .filter(({ isAway }) => isAway)
      .map(({ member, problem }) => {
        return { host: theMember(state, member).spec.host, reason: `${member}: ${problem ?? ''}` };
      });
    noteFinding(state, { away });
    if (away.length > 0) return;
    if (!state.takeover.isVerified) {
      const open = members.filter(({ binding }) =>
        memberAttemptOf(binding?.migrationId ?? null, rolloutId),
      );
      await Promise.all(open.map(({ member }) => verifyRecord(state, theMember(state, member))));
      if (state.takeover.conflict !== undefined) return;
      noteVerified(state);
    }
    for (const { member: name, binding } of members) {
      const member = theMember(state, name);
      const { contact } = member;
      const migrationId = binding?.migrationId ?? binding?.lastEnded ?? null;
      const earlier = memberAttemptOf(migrationId, rolloutId);
      const isNamed = isOpen(member) && binding?.migrationId === member.migrationId;
      if (isNamed) noteRecorded(member, 'yes');
      if (isNamed) restoreSoaking(state, member, binding);
      if (member.report !== null || isOpen(member) || member.removal.isSkippedByOperator) continue;
      if (earlier !== null) {
        adoptMigration(member, { ...earlier, migrationId, stage: 'moving' });
        awaitOnlyOutcome(contact, binding?.migrationId == null);
        if (!contact.awaitsOutcome) noteRecorded(member, 'yes');
        if (binding && !contact.awaitsOutcome) {
          if (binding.rollingBack) restoreRollback(state, member);
          restoreSoaking(state, member, binding);
        }
        // If the member's workflow fails, a retry must read the outcome again instead of beginning
        // a new migration.
        if (contact.awaitsOutcome) noteRecorded(member, 'maybe');
        // A report that arrived before the record was read was dropped, so request a new report at
        // once.
        if (contact.sinceMs > 0) askAtOnce(contact);
      } else if (contact.state !== 'heard') {
        const first = memberMigrationId({ rolloutId, step: 'storage', attempt: 1 });
        await migrations.ask(member, first);
        if (contact.tries >= asks) stopAsking(contact);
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
        noteWindow(state, window);
        run.isReadingWindow = false;
      });
    }
    await wait(state);
  },

  async transfer({ state, log }, { from, to, isRollback }) {
    const { spec } = theMember(state, from);
    const leader = state.checks.group?.members.find(({ member }) => member === from)?.raft;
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
    // Send the leader the Raft id in the spelling that the leader's own configuration uses.
    const raftId = peers.find((peer) => isSameRaftId(peer.raftId, declared))?.raftId ?? declared;
    const request = { contractVersion, agentId: spec.agentId, replica, to: raftId };
    const order = { rolloutId, ...signedOf(state) };
    noteTouched(state);
    let problem: string | null = null;
    let isImpossible = false;
    try {
      await agentCalls(spec.host).ask.transferLeadership({ ...request, ...order });
    } catch (error) {
      problem = failureOn(spec.host, error).reason;
      isImpossible = hasFailedWith(error, ['member.no-adapter', 'member.cannot-transfer']);
    }
    const round = nextRound(state, { from, isRollback }, term);
    noteTransfer(state, { atMs: Date.now(), problem, from, isImpossible, round });
  },

  'hold-leader'({ state, log }) {
    const { from, atMs } = state.transfer;
    holdLeader(state);
    const reason = `${from} is the leader again after each step-down`;
    log.add(clusterLine(state, { action: 'stop', reason, key: `${atMs}` }));
  },

  async begin({ state, log, migrations }, { member: name }) {
    const member = theMember(state, name);
    forgetFinalize(state);
    if (await log.permits(beginLine(state, member))) await migrations.attach(member);
  },

  async permit({ state, log }, { member: name, proof }) {
    const member = theMember(state, name);
    const decidedMs = Date.now();
    const closesMs = state.window?.changesAtMs ?? null;
    const line = permitLine(state, { member, proof, untilMs: closesMs });
    if (!(await log.permits(line))) return;
    const nowMs = Date.now();
    const expiresMs = Math.min(nowMs + permitMs, nextFreezeMs(state, decidedMs));
    const by = state.controls.approvedBy ?? rolloutOf(state).requestedBy;
    noteRecorded(member, 'maybe');
    grantPermission(member, proof?.digest ?? '', nowMs);
    if (proof === null) {
      noteNoWrites(member, noWritesOf(state.checks.group, name));
      const notAfterMs = Math.min(closesMs ?? Infinity, expiresMs);
      sendOrder(state, member, { order: 'begin', by, notAfterMs });
    } else {
      const until = closesMs === null ? {} : { notAfterMs: closesMs };
      // The group check does not expire for a stopped member, which is already out of the group and
      // returns through the cutover.
      const checked = candidateOf(member).staysUp ? { checkedUntilMs: expiresMs } : {};
      sendOrder(state, member, { order: 'approveCutover', by, proof, ...until, ...checked });
    }
  },

  async 'roll-back'({ state, log, migrations }, { member: name, back }) {
    const member = theMember(state, name);
    const { by, reason } = back;
    log.add(rollbackLine(state, member, back));
    noteRollbackSent(member, back);
    if (!isOpen(member)) await migrations.attach(member);
    // The resume retries a failed step. It is sent after the rollback order, so that no forward
    // step runs.
    sendOrder(state, member, rollbackOrder({ ...member.back, by, reason }));
    sendOrder(state, member, { order: 'resume', by });
  },

  async 'handle-failure'({ state, log }, { member: name }) {
    const member = theMember(state, name);
    const { onFailure, undoFailedStart = safeguardsOf(state.controls.site).undoFailedStart } =
      rolloutOf(state).policy;
    const isUndone =
      onFailure === 'rollback-replica' || (undoFailedStart && hasFailedToStart(member));
    const reason = `${member.spec.member} failed: ${member.reason ?? ''}`;
    const decision = { by: 'quorumshift', reason };
    markHandled(member, true);
    // The member may begin its soak again.
    stopRepeatingFinalize(state);
    // Each failure of the same migration gets its own line.
    const key = `${member.report?.waiting?.sinceMs ?? ''}`;
    const text = `${memberText(state, member)}: ${member.reason ?? ''}`;
    log.add(clusterLine(state, { action: 'stop', reason: text, key }));
    if (onFailure === 'rollback-cluster')
      rollBack(state, null, { ...decision, passes: idsOf(runHolds(state)) });
    else if (isUndone && isOpen(member) && !isGoingBack(member)) {
      log.add(rollbackLine(state, member, decision));
      sendOrder(state, member, { order: 'rollback', ...decision, reason: member.reason ?? reason });
    }
  },

  async 'leave-out'({ state, log }, { reason }) {
    const pending = membersAt(state, 'pending');
    const names = pending.map(({ spec }) => spec.member).join(', ');
    log.add(clusterLine(state, { action: 'leave-out', reason: `${names}: ${reason}` }));
    for (const member of pending) becomeSkipped(member, reason);
  },

  async 'give-up'({ state, log }, { reason }) {
    const { subject, id: startId } = startLine(state, workflowInfo().firstExecutionRunId);
    const request = { subject, startId, rolloutId: rolloutOf(state).rolloutId };
    if (await untilStored(state, () => storeCalls().wasTouched(request))) {
      noteTouched(state);
      // The fleet must learn that this cluster has been changed, and so cannot be skipped.
      oweReport(state);
      return;
    }
    const { members } = await checkMembers(state);
    const isTouching = (id: string): boolean => memberAttemptOf(id, request.rolloutId) !== null;
    if (
      members.flatMap(({ binding }) => binding?.migrationId ?? []).some(isTouching) ||
      !isUntouched(state)
    ) {
      postponeEarlyEnd(state, Date.now() + openMigrationMs);
      return;
    }
    log.add(clusterLine(state, { action: 'leave-out', reason: `all members: ${reason}` }));
    for (const member of membersAt(state, 'pending')) becomeSkipped(member, reason);
    endEarly(state, reason);
  },

  async 'end-soak'({ state, log }) {
    const soaking = membersAt(state, 'soaking');
    const reason = soaking.map((member) => memberText(state, member)).join(', ');
    if (!(await log.permits(clusterLine(state, { action: 'finalize', reason })))) return;
    const by = rolloutOf(state).requestedBy;
    for (const member of soaking) decideFinalize(member, { by, isAutomatic: true });
  },

  'finalize-again'({ state }, { by }) {
    for (const member of membersAt(state, 'soaking'))
      decideFinalize(member, { by, isAutomatic: true });
  },

  async finalize({ state }) {
    if (!(await checkBeforeFinalize(state))) return;
    for (const member of membersAt(state, 'soaking')) {
      if (member.ordered.final === null || isGone(member)) continue;
      const { by } = member.ordered.final;
      noteFinalizeSent(member, by);
      sendOrder(state, member, { order: 'complete', by });
    }
  },

  'begin-second-step'({ state }) {
    beginSecondStep(state);
    if (state.stages.preflight.is === 'passed') requirePreflight(state);
    // The cluster gave up its slot in the fleet for the soak, and needs a new slot for the second
    // step.
    requireSlot(state);
    // A rollback came too late for the members that were being finalized, but it still applies to
    // the second step.
    const rollback = rollsBackAll(state) ? rollbackOf(state) : null;
    if (rollback !== null) rollBack(state, null, rollback);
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
