/** What a migration knows of its node's downtime, for its notifications and its rollout. Pure. */
import { isNodeStopped } from '../../core/phases.ts';
import type { SentMemberReport } from '../messages.ts';
import { isDue } from '../shared/notices.ts';
import { wholeDowntime } from './effect.ts';
import { modeOf, phaseOf, type ReplicaState } from './state.ts';

export function isOverdue(state: ReplicaState): boolean {
  return isDue(state.notices.events, 'downtime', 'stopped');
}

export function outageOf(state: ReplicaState): Pick<SentMemberReport, 'outage'> {
  if (!isNodeStopped(modeOf(state), phaseOf(state))) return {};
  const outage = {
    sinceMs: wholeDowntime(state).sinceMs,
    isOverdue: isOverdue(state),
    repeatsStart: state.trouble.restart !== undefined,
  };
  return { outage };
}
