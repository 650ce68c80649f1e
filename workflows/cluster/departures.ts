/**
 * Finds the members that have left their Raft group during their migrations, and gives them up at
 * an operator's request (ROLL-9). Nothing changes on their machines.
 */
import { condition } from '@temporalio/workflow';

import { whyNotDeparted } from '../../core/raft/departure.ts';
import { checkGroup, type GroupCheck } from './check-group.ts';
import { isTroubled, type Member } from './members.ts';
import { rules } from './rules.ts';
import { membersAt, rolloutOf, type ClusterState } from './state.ts';
import { soakingText } from './unsealing.ts';

/** The pause between two checks is a quarter of the trouble's age, within these limits. */
const shortestPauseMs = 10_000;
const longestPauseMs = 60 * 60_000;

/** Runs outside the loop, and changes only what the rollout shows. */
export async function watchDepartures(state: ClusterState): Promise<never> {
  const suspects = (): Member[] =>
    membersAt(state, 'moving', 'soaking', 'failed').filter(
      (one) => !state.isOver && (isTroubled(one) || state.finalizeRefusal !== undefined),
    );
  const isCalm = (): boolean => suspects().length === 0;
  for (;;) {
    if (isCalm()) delete state.departures;
    await condition(() => !isCalm() && rules.knowsDepartures());
    const { sinceMs } = (state.departures ??= { sinceMs: Date.now(), members: [] });
    const pauseMs = Math.max(shortestPauseMs, Math.floor((Date.now() - sinceMs) / 4));
    if (await condition(isCalm, Math.min(longestPauseMs, pauseMs))) continue;
    const group = await askGroup(state);
    // Autopilot also removes a server that is only stopped, and adds it again later.
    const members = suspects()
      .filter((one) => isAway(group, one) || group.undeclared !== undefined)
      .filter((one) => whyKept(group, one) === null)
      .map(({ spec }) => spec.member);
    state.departures = { sinceMs, members };
  }
}

/** @param unasked a member whose machine is probably gone, and would only delay the answer */
export function askGroup(state: ClusterState, unasked?: string): Promise<GroupCheck> {
  const rollout = rolloutOf(state);
  return checkGroup(rollout, { isSigned: state.signed !== undefined, unasked });
}

/** Why the member cannot be given up; null if it can. */
export function whyKept(group: GroupCheck, member: Member): string | null {
  const { member: name } = member.spec;
  const isRunning = member.stage === 'moving' && !isTroubled(member);
  return (
    whyNotDeparted(group.members, name) ??
    (isRunning ? `the migration of ${name} is in progress, and may bring it back` : null)
  );
}

function isAway({ members }: GroupCheck, { spec }: Member): boolean {
  return members.some((seen) => seen.member === spec.member && seen.isAway);
}

/** A refused finalize is forgotten, so the next one checks the other members again. */
export function dropMember(state: ClusterState, member: Member): void {
  const wereUnsealed = state.unsealed === soakingText(state);
  const ended = { migrationId: null, report: null, foreign: null, back: null, final: null };
  Object.assign(member, ended, { stage: 'skipped', reason: member.givenUp?.reason });
  member.contact.state = 'heard';
  if (wereUnsealed) state.unsealed = soakingText(state);
  state.problem = null;
  state.away = [];
  const { finalizeRefusal: refusal, fleet } = state;
  delete state.finalizeRefusal;
  // A fleet repeats the finalize of a wave only while the cluster reports a refusal.
  if (refusal && fleet.coordinator !== null && rolloutOf(state).policy.finalize === 'per-wave') {
    const reason = `the last finalize was refused before ${member.spec.member} was given up`;
    state.finalizeRefusal = { ...refusal, reason, remedy: 'wait for the fleet, or finalize' };
  }
}
