/**
 * The texts in which a rollout describes the departed members that departures.ts has found. Pure.
 */
import { deleteCommand, giveUpCommand } from '../../core/raft/departure.ts';
import { minuteText } from '../../core/situation/sentences.ts';
import { durationText } from '../../core/text/amount-text.ts';
import type { Attention } from '../messages.ts';
import { isHeld } from '../shared/decisions.ts';
import { isGone } from './member/removal.ts';
import { isOver } from './parts/stages.ts';
import { memberNamed, remainingMembers, rolloutOf, type ClusterState } from './state.ts';

/** The members that have left the group or were rebuilt, and that an operator can give up. */
export function departedOf(state: ClusterState): string[] {
  if (isOver(state) || state.departed.search === undefined) return [];
  const { members } = state.departed.search;
  return remainingMembers(state)
    .map(({ spec }) => spec.member)
    .filter((name) => members.includes(name));
}

/** The departed members whose replicas were deleted. */
export function deletedOf(state: ClusterState): string[] {
  return departedOf(state).filter((name) => state.departed.search?.deleted?.includes(name));
}

/**
 * Whether only deleted members remain, or the rollout is ending because its members were deleted.
 */
export function isGroupDeleted(state: ClusterState): boolean {
  if (state.earlyEnd.reason !== undefined) return state.members.some((one) => isGone(one));
  const { length } = deletedOf(state);
  return length > 0 && length === remainingMembers(state).length;
}

export function deletionText({ members }: ClusterState, names: readonly string[]): string {
  if (names.length === members.length) return 'the group was deleted';
  return `${names.join(', ')} ${names.length === 1 ? 'was' : 'were'} deleted`;
}

export function cleanupText(state: ClusterState): string {
  const command = deleteCommand(`${rolloutOf(state).cluster}/<member>`);
  return `delete the remaining copies with "${command}" on their machines`;
}

/**
 * Says what has happened to the first departed member, and what to do about it; null if there is
 * none.
 */
export function departureAdvice(state: ClusterState): Omit<Attention, 'sinceMs'> | null {
  const deleted = deletedOf(state);
  const name = deleted[0] ?? departedOf(state)[0];
  if (name === undefined) return null;
  const next = giveUpCommand(rolloutOf(state).cluster, name);
  if (deleted.length > 0) {
    const remedy = `give up every deleted member with "${next}", then ${cleanupText(state)}`;
    return { kind: 'failed', reason: deletionText(state, deleted), remedy, next };
  }
  const host = memberNamed(state, name)?.spec.host ?? '';
  const giveUp = `give it up with "${next}", which deletes none of its copies`;
  if (state.departed.search?.rebuilt?.includes(name) === true) {
    return {
      kind: 'failed',
      reason: `${name} serves, but its agent has no record of the migration`,
      remedy: `check ${host} first, because an unmounted disk or a revert to an early snapshot looks the same. If the server was rebuilt, ${giveUp}.`,
      next,
    };
  }
  const isReplaced = state.departed.search?.hasNewServer === true;
  const first = isReplaced
    ? successorText(state, name)
    : `start the server and the agent on ${host}, so that it can rejoin`;
  return {
    kind: 'host-unreachable',
    reason: `${name} has left the Raft configuration`,
    remedy: `${first}. If it is gone for good, ${giveUp}.`,
    // Without a new server, suggest `doctor` first, because Autopilot also removes a server that is
    // only switched off.
    next: state.departed.search?.hasNewServer === true ? next : `quorumshift doctor --host ${host}`,
  };
}

/** Says when replaced-members.ts gives the member up. */
function successorText(state: ClusterState, name: string): string {
  const { skipReplacedAfterSeconds: seconds } = rolloutOf(state).policy;
  if (!seconds || isHeld(state) || memberNamed(state, name)?.stage !== 'soaking')
    return `check whether the group’s new server has replaced ${name}`;
  const sinceMs = state.departed.replaced[name];
  const when =
    sinceMs === undefined
      ? `once its machine has been silent, and its successor healthy, for ${durationText(seconds * 1000)}`
      : `at its first check after ${minuteText(sinceMs + seconds * 1000)}`;
  return `wait, because skipReplacedAfterSeconds gives ${name} up ${when}`;
}
