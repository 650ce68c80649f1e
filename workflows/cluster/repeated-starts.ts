/** A rollout's part in the starts that its members repeat by themselves (AVAIL-3). */
import type { MemberReport, SentMemberReport } from '../messages.ts';
import { isOpen } from './members.ts';
import { rules } from './rules.ts';
import { memberNamed, rolloutOf, sendOrder, type ClusterState } from './state.ts';

/**
 * Keeps the member failed although its node serves again, so that the rollout stops no other one
 * before a resume. Runs before the report itself.
 */
export function receiveRestart(state: ClusterState, report: MemberReport): void {
  const member = memberNamed(state, report.member);
  if (member?.stage === 'failed' && rules.knowsRepeatedStarts(state))
    member.restartedSeq = report.seq;
}

/** Runs after the report itself. */
export function receiveOutage(
  state: ClusterState,
  { member: name, migrationId, seq }: MemberReport,
  outage: SentMemberReport['outage'],
): void {
  const member = memberNamed(state, name);
  if (member?.report?.seq !== seq || member.migrationId !== migrationId) return;
  member.outage = outage;
  holdRepeatedStarts(state, rolloutOf(state).requestedBy);
}

/** Passes a pause on to these members, which have failed, and so would not get it otherwise. */
export function holdRepeatedStarts(state: ClusterState, by: string): void {
  if (!state.paused || !rules.knowsRepeatedStarts(state)) return;
  for (const member of state.members.filter(isOpen)) {
    if (member.outage?.repeatsStart === true && !member.isPaused)
      sendOrder(state, member, { order: 'pause', by });
  }
}
