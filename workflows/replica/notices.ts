/**
 * A migration's notifications. In a running rollout, the migration only notifies about low disk
 * space, alarms and a rescue, because the rollout sends the other notifications.
 */
import { condition } from '@temporalio/workflow';

import { replicaText, replicaWorkflowId } from '../../core/ids.ts';
import { effectText } from '../../core/migration/compaction.ts';
import { pausedLocally } from '../../core/migration/machine-notes.ts';
import { defaultPlannedStopSeconds } from '../../core/migration/migration-defaults.ts';
import { isNodeDown, isNodeStopped } from '../../core/phases.ts';
import { answerCommand, resumeCommand } from '../../core/situation/commands.ts';
import { automaticText, minuteText, withoutRolloutText } from '../../core/situation/sentences.ts';
import { withNames } from '../../core/text/advice.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import { outageIn, type Outage } from '../../core/view/outage-view.ts';
import { commandName, waitOf } from '../../core/view/run-view.ts';
import { waitRuleOf } from '../../core/view/waits.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { pauseAdvice } from '../shared/decisions.ts';
import { isDue, keepNotifying, waitEvent, type NoticeEvent } from '../shared/notices.ts';
import { adviceFor, keepReporting, resumeAdvice, type RunProblem } from '../shared/problems.ts';
import { replicaAccount } from './account.ts';
import { effectOf } from './effect.ts';
import { alarmEvent } from './host-alarms.ts';
import { patienceMs } from './next-action.ts';
import { isOverdue, outageOf } from './outage.ts';
import { isPausedInStep } from './reports.ts';
import { spaceEvent } from './space-watch.ts';
import { isSoaking, modeOf, phaseOf, type ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/** How long an ended run waits for the store. The replica's next run cannot start meanwhile. */
const lastNoticeMs = 30_000;

/** @returns a function that waits for the last notification */
export function notifyAbout(state: ReplicaState): () => Promise<unknown> {
  const { events: notified } = state.notices;
  if (!state.hasStore) return async () => {};
  const subject = replicaWorkflowId(state.input.replica);
  const common = { subject, defers: () => true };
  keepNotifying(notified, { ...common, topic: 'downtime', event: () => downtimeEvent(state) });
  keepNotifying(notified, { topic: 'space', subject, event: () => spaceEvent(state) });
  const isRunNotified = keepNotifying(notified, {
    ...common,
    topic: 'run',
    event: () => runEvent(state),
  });
  const isAlarmNotified = keepNotifying(notified, {
    topic: 'alarm',
    subject,
    event: () => alarmEvent(state),
  });
  void keepReporting(state.notices.problem, {
    problem: () => problemOf(state),
    isUndecided: () => notified['run'] !== undefined && notified['run'] !== '',
    progress: () => `${isNodeStopped(modeOf(state), phaseOf(state))}`,
    mayHaveStoppedServer: () => isNodeStopped(modeOf(state), phaseOf(state)),
    look: () => lookAtNode(state),
    subject: () => subject,
  });
  const isRescueNotified = keepNotifying(notified, {
    topic: 'rescue',
    subject,
    event: () => rescueEvent(state),
  });
  const areNotified = () => isRunNotified() && isAlarmNotified() && isRescueNotified();
  return async () => areNotified() || condition(areNotified, lastNoticeMs);
}

function runEvent(state: ReplicaState): NoticeEvent | null {
  const { stage, outcome, reason, input, rollout } = state;
  if (rollout.coordinator !== null && !rollout.isGone) return null;
  if (stage !== 'ended') return waitEvent(notifiedWait(state));
  const how = outcome === null ? 'was refused' : `has ended: ${outcome}`;
  const end = `the migration ${input.migrationId} ${how}${reason === null ? '' : ` (${withoutOutput(reason)})`}`;
  const text = [end, effectText(effectOf(state).effect)].filter(Boolean).join('; ');
  return { key: 'ended', kind: outcome === null ? 'failed' : 'ended', text };
}

/**
 * Notifies of a rescue afterwards, because the agent could not reach the workflow then (AVAIL-6).
 */
function rescueEvent(state: ReplicaState): NoticeEvent | null {
  const { input } = state;
  const { found: rescue } = state.rescue;
  if (rescue === undefined) return null;
  const { beganMs, hasSucceeded, reason = 'see the agent’s log' } = rescue;
  const name = replicaText(input.replica);
  const cause = `${name} was down while its workflow was silent, so its agent began a rescue at ${minuteText(beganMs)}`;
  const key = `rescue ${beganMs}`;
  if (hasSucceeded) return { key, kind: 'ended', text: `${cause}, and the node serves again` };
  const text = `${cause}, which has not succeeded: ${reason}. The migration has taken over again; see "quorumshift status ${name}".`;
  return { key, kind: 'failed', text };
}

function problemOf(state: ReplicaState): RunProblem | null {
  const { stage, rollout, input } = state;
  const { events: notified } = state.notices;
  const isFollowed = rollout.coordinator !== null && !rollout.isGone;
  if (isFollowed || stage === 'ended') return null;
  const name = replicaText(input.replica);
  const waiting = notifiedWait(state);
  const event = waitEvent(waiting);
  if (waiting !== null && event !== null && isDue(notified, 'run', event.key)) {
    const { answer = 'status', isFailure } = waitRuleOf(waiting.kind);
    const isResumable = state.trouble.problem?.code === 'hook.failed' && state.view?.rollingBack;
    // For an approval or a failure, suggest `status`, which shows the proof or the choices.
    const command = isFailure || answer === 'approve' ? 'status' : commandName(answer);
    const subject = replicaWorkflowId(input.replica);
    const account = replicaAccount(state);
    const isLocal = state.waiting?.code === pausedLocally;
    const pause =
      waiting.kind === 'paused' && !isLocal
        ? pauseAdvice(account.holds ?? [], [account])
        : undefined;
    return {
      account,
      kind: event.kind,
      effect: `The migration of ${name} ${isFailure ? 'has stopped' : 'waits'}`,
      reason: pause?.reason ?? waiting.reason,
      ...(isResumable
        ? resumeAdvice(answerCommand(subject, 'resume'))
        : adviceFor(
            withNames(waiting.remedy, input.replica),
            pause?.next ?? answerCommand(subject, command),
          )),
      ...(waiting.kind === 'approval' && withoutRollout(state)),
      isRoutine: !isFailure && answer !== 'status',
    };
  }
  const overdue = isOverdue(state) ? downtimeEvent(state) : null;
  if (overdue === null) return null;
  const advice = adviceFor('wait, or find out why', `quorumshift status ${name}`);
  const effect = `The migration of ${name} is overdue`;
  return { kind: 'overdue', effect, reason: overdue.text, ...advice };
}

/** The text for a member that waits for the approval of a rollout whose workflow is gone. */
function withoutRollout(state: ReplicaState): Pick<RunProblem, 'reason' | 'advice'> | null {
  const { coordinator } = state.rollout;
  if (coordinator === null) return null;
  const subject = replicaWorkflowId(state.input.replica);
  const isRescued = phaseOf(state) === 'swap' && Number.isFinite(patienceMs(state));
  const rescue = isRescued ? `; ${automaticText({ subject, action: 'rescue' })}` : '';
  const advice = `. Run "${resumeCommand(coordinator, { ifInterrupted: true })}".`;
  return { reason: `${withoutRolloutText}${rescue}`, advice };
}

/**
 * Checks which servers are down. A single migration knows no other agent, so the result names only
 * its own node.
 */
async function lookAtNode(state: ReplicaState): Promise<Outage> {
  const { host, replica } = state.input;
  const request = { ...addresseeOf(state), withPeers: true } as const;
  const answer = await agentCalls(host)
    .ask.readMember(request)
    .catch(() => null);
  const { outage } = outageOf(state);
  const phase = phaseOf(state);
  const own = {
    raft: null,
    problem: null,
    ...answer,
    member: replicaText(replica),
    raftId: answer?.raft?.raftId ?? replica.member,
    halfWay: phase,
    isAway: answer === null,
    stop: outage && { sinceMs: outage.sinceMs, isDown: isNodeDown(modeOf(state), phase) },
  };
  return outageIn(replica.cluster, [own]);
}

function notifiedWait(state: ReplicaState): Parameters<typeof waitEvent>[0] {
  const { waiting } = state;
  if (isPausedInStep(state)) return waitOf({ waiting, paused: true });
  if (waiting === null) return isComparingAfterSoak(state) ? endedSoak : null;
  const isForHealth = waiting.kind === 'lease' || (waiting.kind === 'soak' && state.node.seal);
  return isForHealth ? { ...waiting, kind: 'health' } : waiting;
}

const endedSoak = {
  kind: 'finalize',
  reason: 'the soak has ended',
  remedy: 'finalize or roll back',
};

/** Whether the wait for finalize was notified, and only a periodic comparison interrupts it. */
function isComparingAfterSoak(state: ReplicaState): boolean {
  const isUndecided =
    isSoaking(state) && state.decided.rollback === null && state.decided.complete === null;
  return isUndecided && state.notices.events['run'] === 'finalize';
}

function downtimeEvent(state: ReplicaState): NoticeEvent | null {
  const { mode, plannedStopSeconds = defaultPlannedStopSeconds } = state.machine;
  const phase = phaseOf(state);
  if (state.stage === 'ended' || !isNodeStopped(mode, phase)) return null;
  const why = state.waiting === null ? '' : `: ${state.waiting.reason}`;
  const text = `the node has been stopped for longer than the planned ${plannedStopSeconds} s, and its migration is at "${phase}"${why}`;
  return { key: 'stopped', kind: 'overdue', text, afterMs: plannedStopSeconds * 1000 };
}
