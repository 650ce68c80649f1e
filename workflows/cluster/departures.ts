/**
 * Finds the members that have left their Raft group, or were deleted or rebuilt during a rollout,
 * and gives them up at an operator's request (ROLL-9). Nothing changes on their machines.
 */
import { condition } from '@temporalio/workflow';

import { whyNotDeparted, whyNotRejoined } from '../../core/raft/departure.ts';
import type { GroupHealth } from '../../core/raft/quorum.ts';
import { askAgents } from '../replica/second-agent.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { firstBack } from '../shared/agent-return.ts';
import { isUntouched } from './blocked.ts';
import { checkGroup, unpinned, type GroupCheck } from './check-group.ts';
import { cleanupText, deletionText } from './departure-advice.ts';
import { skipAsGone } from './member/progress.ts';
import { giveUpAsGone } from './member/removal.ts';
import { isSpent, isTroubled, type Member } from './members.ts';
import { noteRefusals, noteUnsealed } from './parts/checks.ts';
import { endDrop, endSearch, noteSearch } from './parts/departed.ts';
import { endEarly } from './parts/early-end.ts';
import { dropRefusal, refuseFinalize } from './parts/finalizing.ts';
import { isOver, noteFinding, repeatPreflight } from './parts/stages.ts';
import { replacementCheckMs, skipReplaced, type LineLog } from './replaced-members.ts';
import { membersAt, remainingMembers, rolloutOf, type ClusterState } from './state.ts';
import { soakingText } from './unsealing.ts';

/**
 * The pause between two checks is a quarter of the time since the search began, within these
 * limits.
 */
const shortestPauseMs = 10_000;
const longestPauseMs = 60 * 60_000;

/** An operator's request waits this long for a machine that may be gone. */
const pingMs = 4_000;

/**
 * Looks for departed members while any member is troubled, and gives up replaced ones if the policy
 * allows that.
 */
export async function watchDepartures(state: ClusterState, log?: LineLog): Promise<never> {
  const suspects = (): Member[] =>
    membersAt(state, 'moving', 'soaking', 'failed').filter(
      (one) => !isOver(state) && (isTroubled(one) || state.finalizing.refusal !== undefined),
    );
  const hasNoSuspects = (): boolean => suspects().length === 0 && !hasSeenDeletion(state);
  for (;;) {
    if (hasNoSuspects()) endSearch(state);
    await condition(() => !hasNoSuspects());
    const search = state.departed.search ?? noteSearch(state, { sinceMs: Date.now(), members: [] });
    const { sinceMs, silent = [], returned = [] } = search;
    const pauseMs = Math.min(
      longestPauseMs,
      Math.max(
        shortestPauseMs,
        Math.floor(Math.min((Date.now() - sinceMs) / 4, replacementCheckMs(state))),
      ),
    );
    // An agent with another id or key answers a ping, but still counts as away.
    const awaited = silent.filter((host) => !returned.includes(host));
    if (awaited.length > 0) {
      const back = await firstBack(awaited, hasNoSuspects, Date.now() + pauseMs);
      // The pauses become short again, because its server may follow soon.
      if (back !== null)
        noteSearch(state, { ...search, sinceMs: Date.now(), returned: [...returned, back] });
      if (back !== null || hasNoSuspects()) continue;
    } else if (await condition(hasNoSuspects, pauseMs)) continue;
    const group = await askGroup(state);
    // Autopilot also removes a server that is only stopped, and adds it again later.
    const members = suspects()
      .filter((one) => isAway(group, one) || group.undeclared !== undefined)
      .filter((one) => whyKept(group, one) === null)
      .map(({ spec }) => spec.member);
    const deleted = deletedMembers(state, group).map(({ spec }) => spec.member);
    const rebuilt: string[] = [];
    for (const one of suspects().filter((suspect) => mayBeRebuilt(group, suspect))) {
      if ((await whyNotRebuilt(state, one)) === null) rebuilt.push(one.spec.member);
    }
    const away = suspects().flatMap((one) => (isAway(group, one) ? one.spec.host : []));
    noteSearch(state, {
      sinceMs,
      silent: away,
      returned: returned.filter((host) => away.includes(host)),
      members: [...new Set([...members, ...deleted, ...rebuilt])],
      deleted,
      rebuilt,
      hasNewServer: group.undeclared !== undefined,
    });
    if (log && replacementCheckMs(state) < Infinity) await skipReplaced(state, log);
  }
}

/**
 * Whether the member may have been rebuilt. A migration that reports no phase has read its record
 * from the original agent, so its machine was only reverted, and it can continue (CUT-20).
 */
function mayBeRebuilt(group: GroupCheck, member: Member): boolean {
  const { report, spec } = member;
  if (report?.phase == null || isSpent(report)) return false;
  return isAway(group, member) ? spec.agentId !== null : !hasRecord(group, member);
}

function hasRecord({ members }: GroupCheck, { spec, migrationId }: Member): boolean {
  const { binding } = members.find(({ member }) => member === spec.member) ?? {};
  return binding?.migrationId === migrationId || binding?.lastEnded === migrationId;
}

/** Null if the member serves again, and its only agent has no record of the migration. */
export async function whyNotRebuilt(state: ClusterState, member: Member): Promise<string | null> {
  const { spec, stage, migrationId, record } = member;
  if (migrationId === null || (record.namesMigration !== 'yes' && !record.wasReverted))
    return 'its migration has not begun';
  if (stage === 'moving' && !isTroubled(member)) return 'its migration is in progress';
  const calls = agentCalls(spec.host);
  const silence = `the agent of machine ${spec.host} does not answer`;
  let hasAnswered = false;
  calls.ask.ping().then(
    () => (hasAnswered = true),
    () => {},
  );
  if (!(await condition(() => hasAnswered, pingMs))) return silence;
  const roster = unpinned(rolloutOf(state), [spec.member]);
  const group = await checkGroup(roster, { isSigned: state.signed !== undefined });
  if (hasRecord(group, member)) return 'its agent has the record of the migration';
  const absence = whyNotRejoined(group.members, spec.member);
  if (absence !== null) return `it does not serve (${absence})`;
  const { length } = await askAgents(calls).catch(() => []);
  if (length > 1) return `two agents answer for machine ${spec.host}`;
  return length === 0 ? silence : null;
}

/** Whether the loop's last check found a deleted member. An untouched rollout ends by ROLL-7. */
function hasSeenDeletion(state: ClusterState): boolean {
  if (isOver(state) || isUntouched(state)) return false;
  return remainingMembers(state).some((one) => isDeletedIn(state.checks.group, one));
}

function isDeletedIn(group: GroupHealth | null, { spec }: Member): boolean {
  return group?.members.find(({ member }) => member === spec.member)?.isDeleted === true;
}

function deletedMembers(state: ClusterState, group: GroupCheck): Member[] {
  return remainingMembers(state).filter(
    (one) => isDeletedIn(group, one) && whyKept(group, one) === null,
  );
}

/** Gives up the members whose machines still confirm their deletion. */
export async function giveUpDeleted(state: ClusterState, by: string): Promise<void> {
  const deleted = deletedMembers(state, await askGroup(state));
  endDrop(state);
  if (deleted.length === 0) return;
  const names = deleted.map(({ spec }) => spec.member);
  const reason = `${deletionText(state, names)}; ${cleanupText(state)}`;
  for (const member of deleted) giveUpAsGone(member, { by, reason });
  const isMigrated = state.members.some(({ stage }) => stage === 'finalized');
  if (remainingMembers(state).length === 0 && !isMigrated) endEarly(state, reason);
}

/**
 * Checks the whole group, including the members that were given up.
 * @param unasked a member whose machine is probably gone, and would only delay the answer
 */
export function askGroup(state: ClusterState, unasked?: string): Promise<GroupCheck> {
  const rollout = rolloutOf(state);
  return checkGroup(rollout, { isSigned: state.signed !== undefined, unasked });
}

/** Why the member cannot be given up; null if it can. */
export function whyKept(group: GroupCheck, member: Member): string | null {
  const { member: name } = member.spec;
  const isRunning = member.stage === 'moving' && !isTroubled(member) && !isDeletedIn(group, member);
  return (
    whyNotDeparted(group.members, name) ??
    (isRunning ? `the migration of ${name} is in progress, and may bring it back` : null)
  );
}

function isAway({ members }: GroupCheck, { spec }: Member): boolean {
  return members.some((seen) => seen.member === spec.member && seen.isAway);
}

/** Skips a given-up member. */
export function dropMember(state: ClusterState, member: Member): void {
  const wereUnsealed = state.checks.unsealed === soakingText(state);
  skipAsGone(member);
  if (wereUnsealed) noteUnsealed(state, soakingText(state));
  repeatPreflight(state);
  noteFinding(state, { away: [] });
  const others = state.checks.refusals.filter((one) => one.member !== member.spec.member);
  noteRefusals(state, others);
  forgetRefusal(state, member);
}

/** Forgets a refused finalize after a member was skipped, so that the next one checks again. */
export function forgetRefusal(state: ClusterState, member: Member): void {
  const { fleet } = state;
  const { refusal } = state.finalizing;
  dropRefusal(state);
  // A fleet repeats the finalize of a wave only while the cluster reports a refusal.
  if (refusal && fleet.coordinator !== null && rolloutOf(state).policy.finalize === 'per-wave') {
    const reason = `the last finalize was refused before ${member.spec.member} was given up`;
    refuseFinalize(state, { ...refusal, reason, remedy: 'wait for the fleet, or finalize' });
  }
}
