/** What a migration notifies. In a running rollout, only its downtime, a low disk and alarms. */
import { condition } from '@temporalio/workflow';

import { replicaWorkflowId } from '../../core/ids.ts';
import { effectText } from '../../core/migration/compaction.ts';
import { defaultPlannedStopSeconds } from '../../core/migration/migration-defaults.ts';
import { isNodeDown, isNodeStopped } from '../../core/phases.ts';
import { waitOf, whileDown } from '../../core/view/run-view.ts';
import { keepNotifying, waitEvent, type NoticeEvent } from '../shared/notices.ts';
import { effectOf } from './effect.ts';
import { alarmEvent } from './host-alarms.ts';
import { isPausedInStep } from './reports.ts';
import { rules } from './rules.ts';
import { spaceEvent } from './space-watch.ts';
import { isSoaking, modeOf, phaseOf, type ReplicaState } from './state.ts';

/** A store that is away does not keep the replica from its next migration for longer. */
const lastNoticeMs = 30_000;

/** @returns a function that waits for the last notification */
export function notifyAbout(state: ReplicaState): () => Promise<unknown> {
  const { notified } = state;
  if (notified === undefined) return async () => {};
  const subject = replicaWorkflowId(state.input.replica);
  keepNotifying(notified, { topic: 'downtime', subject, event: () => downtimeEvent(state) });
  keepNotifying(notified, { topic: 'space', subject, event: () => spaceEvent(state) });
  const isTold = keepNotifying(notified, { topic: 'run', subject, event: () => runEvent(state) });
  const isAlarmTold = keepNotifying(notified, {
    topic: 'alarm',
    subject,
    event: () => alarmEvent(state),
  });
  const areTold = () => isTold() && isAlarmTold();
  return async () => areTold() || condition(areTold, lastNoticeMs);
}

function runEvent(state: ReplicaState): NoticeEvent | null {
  const { stage, outcome, reason, input, rollout } = state;
  if (rollout.coordinator !== null && !(rollout.isGone && rules.notifiesAsOrphan())) return null;
  if (stage !== 'ended') return waitEvent(notifiedWait(state));
  const how = outcome === null ? 'was refused' : `has ended: ${outcome}`;
  const end = `the migration ${input.migrationId} ${how}${reason === null ? '' : ` (${reason})`}`;
  const text = [end, effectText(effectOf(state).effect)].filter(Boolean).join('; ');
  return { key: 'ended', kind: outcome === null ? 'failed' : 'ended', text };
}

function notifiedWait(state: ReplicaState): Parameters<typeof waitEvent>[0] {
  const { waiting } = state;
  if (waiting?.kind === 'paused' && !rules.showsPause()) return null;
  if (isPausedInStep(state)) return waitOf({ waiting, paused: true });
  if (waiting === null) return isComparingAfterSoak(state) ? endedSoak : null;
  const isForHealth = waiting.kind === 'lease' || (waiting.kind === 'soak' && state.node.seal);
  if (isForHealth && rules.notifiesOfGroupWait(state)) return { ...waiting, kind: 'health' };
  if (waiting.kind === 'lease') return null;
  return isNodeDown(modeOf(state), phaseOf(state)) ? whileDown(waiting) : waiting;
}

const endedSoak = {
  kind: 'finalize',
  reason: 'the soak has ended',
  remedy: 'finalize or roll back',
};

/** Whether the wait for finalize was notified, and only a periodic comparison interrupts it. */
function isComparingAfterSoak(state: ReplicaState): boolean {
  const isUndecided = isSoaking(state) && state.rollback === null && state.complete === null;
  return isUndecided && state.notified?.['run'] === 'finalize' && rules.keepsSoakReports(state);
}

function downtimeEvent(state: ReplicaState): NoticeEvent | null {
  const { mode, plannedStopSeconds = defaultPlannedStopSeconds } = state.machine;
  const phase = phaseOf(state);
  if (state.stage === 'ended' || !isNodeStopped(mode, phase)) return null;
  const why = state.waiting === null ? '' : `: ${state.waiting.reason}`;
  const text = `the node has been stopped for longer than the planned ${plannedStopSeconds} s, and its migration is at "${phase}"${why}`;
  return { key: 'stopped', kind: 'overdue', text, afterMs: plannedStopSeconds * 1000 };
}
