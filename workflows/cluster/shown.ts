/** Publishes a cluster's state in its status, its notifications and Temporal's lists. */
import { workflowInfo } from '@temporalio/workflow';

import { effectText, totalEffectText } from '../../core/migration/compaction.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import { whileDown } from '../../core/view/run-view.ts';
import { waitingSince } from '../shared/actions.ts';
import { keepShown } from '../shared/attributes.ts';
import { isHeld } from '../shared/decisions.ts';
import { standingFreezes } from '../shared/hold-check.ts';
import { keepNotifying, waitEvent, type NoticeEvent } from '../shared/notices.ts';
import type { ClusterAction } from './action.ts';
import { attentionOf, isFollowed, needBehindWait, ownWaits } from './attention.ts';
import { isDown, memberStatus } from './members.ts';
import { forgetObstacle, noteWait } from './parts/early-end.ts';
import { endReasonOf, isOver, outcomeOf } from './parts/stages.ts';
import { reportProblems } from './problems.ts';
import { showWait, stageOf, unreadRollout, type ClusterState } from './state.ts';
import { clusterEffect, departureOf, holdsLeader, waitingOf } from './status.ts';
import { whileLeaderIsDue } from './step-downs.ts';

/** Sets the status that is shown while `action` is carried out. */
export function show(state: ClusterState, action: ClusterAction, nowMs: number): void {
  // Other actions leave the last wait on display, so that it does not vanish during each check.
  if (!('waiting' in action)) {
    const { kind } = state.waiting ?? {};
    const isPast =
      kind === 'gate' && ['transfer', 'begin', 'permit', 'finalize'].includes(action.do);
    if (isPast || (kind === 'frozen' && standingFreezes(state, nowMs).length === 0)) {
      forgetObstacle(state);
      showWait(state, null);
    }
    return;
  }
  const { waiting } = action;
  noteWait(state, waiting, nowMs);
  // Keep showing the failure. Otherwise a fleet would count the cluster as running without a slot.
  const isMinor =
    ['paused', 'window', 'frozen'].includes(waiting.kind) ||
    (waiting.kind === 'member' && whileLeaderIsDue(state) !== null);
  const hidesFailure = state.waiting?.kind === 'failed' && isMinor;
  if (hidesFailure && holdsLeader(state)) return;
  showWait(state, { ...waiting, sinceMs: waitingSince(state.waiting, waiting, nowMs) });
}

/** @returns a function that tells whether the current event's notification has been sent */
export function notifyAbout(state: ClusterState): () => boolean {
  const event = (): NoticeEvent | null => {
    const [outcome, reason] = [outcomeOf(state), endReasonOf(state)];
    const down = state.members.filter(isDown).map(({ spec }) => spec.member);
    const waiting =
      state.waiting && down.length > 0 ? whileDown(state.waiting, down) : state.waiting;
    const need = needBehindWait(state);
    if (need !== null) {
      const said = down.length > 0 && need.notice.key !== 'departed' ? whileDown(need, down) : need;
      return { ...need.notice, text: `${said.reason} (${said.remedy})` };
    }
    if (isFollowed(state)) {
      const isOwn = ownWaits.includes(waiting?.kind ?? '');
      return isOwn ? waitEvent(waiting) : null;
    }
    if (outcome === null) return waitEvent(waiting);
    const { rolloutId } = state.rollout ?? unreadRollout(state);
    const why = reason === null ? '' : ` (${withoutOutput(reason)})`;
    const text = [
      `the rollout ${rolloutId} has ended: ${outcome}${why}`,
      ...effectLines(state),
    ].join('; ');
    return { key: 'ended', kind: 'ended', text };
  };
  const subject = workflowInfo().workflowId;
  const defers = (): boolean => state.rollout !== null;
  reportProblems(state);
  return keepNotifying(state.notices.events, { topic: 'run', subject, event, defers });
}

function effectLines(state: ClusterState): string[] {
  const ofMembers = state.members.map(memberStatus).flatMap(({ member, report, stage, reason }) => {
    const text = stage === 'finalized' && report === null ? reason : effectText(report?.effect);
    return text === null ? [] : `${member}: ${text}`;
  });
  return [totalEffectText(clusterEffect(state).effect) ?? [], ofMembers].flat();
}

export function showCluster(state: ClusterState): () => boolean {
  const values = () => {
    if (departureOf(state) !== null) return { QuorumshiftState: 'waiting-failed' };
    const waiting = waitingOf(state);
    const stage = stageOf(state, Date.now());
    const isPaused = isHeld(state) && !isOver(state) && (waiting?.kind ?? 'member') === 'member';
    const { attention } = state.log.problem === null ? attentionOf(state) : {};
    const kind = isPaused ? 'paused' : (attention ?? waiting)?.kind;
    return { QuorumshiftState: kind === undefined ? stage : `waiting-${kind}` };
  };
  const { searchAttributes = [] } = state.request;
  return keepShown(searchAttributes, { values, isOver: () => outcomeOf(state) !== null });
}
