/** Gives up the soaking members that were replaced, if the policy allows that (ROLL-9). */
import type { AuditEntry } from '../../activities/contract.ts';
import { isWholeWithout, whyNotDeparted } from '../../core/raft/departure.ts';
import { durationText } from '../../core/text/amount-text.ts';
import { isHeld } from '../shared/decisions.ts';
import { clusterLine } from './audit-lines.ts';
import { checkGroup } from './check-group.ts';
import { giveUpAsGone, isGone } from './member/removal.ts';
import type { Member } from './members.ts';
import { noteReplaced } from './parts/departed.ts';
import { isOver } from './parts/stages.ts';
import { membersAt, rolloutOf, type ClusterState } from './state.ts';

export interface LineLog {
  add(line: AuditEntry): void;
}

/**
 * The number of checks within `skipReplacedAfterSeconds`. Every check must find the member
 * replaced.
 */
const checks = 4;

function patienceMsOf(state: ClusterState): number {
  const seconds = state.rollout?.policy.skipReplacedAfterSeconds;
  return seconds ? seconds * 1000 : Infinity;
}

/** The longest pause between two checks of a troubled group. */
export function replacementCheckMs(state: ClusterState): number {
  return membersAt(state, 'soaking').length === 0 ? Infinity : patienceMsOf(state) / checks;
}

/** Runs after each search for departed members, if {@link replacementCheckMs} is finite. */
export async function skipReplaced(state: ClusterState, log: LineLog): Promise<void> {
  const patienceMs = patienceMsOf(state);
  const replaced = await findReplaced(state);
  const nowMs = Date.now();
  const names = replaced.map(({ spec }) => spec.member);
  noteReplaced(state, names, nowMs);
  if (isHeld(state) || isOver(state)) return;
  for (const member of replaced) {
    const name = member.spec.member;
    if (member.stage !== 'soaking' || nowMs < (state.departed.replaced[name] ?? nowMs) + patienceMs)
      continue;
    const why = `has been replaced and silent for ${durationText(patienceMs)}`;
    log.add(clusterLine(state, { action: 'skip', reason: `${name}, which ${why}` }));
    const reason = `${name} ${why}, and was given up; its copies were not deleted`;
    if (!isGone(member)) giveUpAsGone(member, { by: 'quorumshift', reason });
    state.news += 1;
  }
}

async function findReplaced(state: ClusterState): Promise<Member[]> {
  const { members: departed = [], silent = [] } = state.departed.search ?? {};
  const suspects = membersAt(state, 'soaking').filter(
    ({ spec }) => departed.includes(spec.member) && silent.includes(spec.host),
  );
  if (suspects.length === 0) return [];
  const rollout = rolloutOf(state);
  // `smallGroup` makes each member report its peers' health. The successor is not in the inventory,
  // so it cannot be asked directly.
  const roster = { ...rollout, policy: { ...rollout.policy, smallGroup: true } };
  const { members } = await checkGroup(roster, { isSigned: state.signed !== undefined });
  const hasLeft = ({ spec: { member } }: Member): boolean =>
    members.some((seen) => seen.member === member && seen.isAway) &&
    whyNotDeparted(members, member) === null;
  const gone = state.members.filter(
    (one) => (isGone(one) || suspects.includes(one)) && hasLeft(one),
  );
  const learners = members.filter(({ raft }) => raft?.role === 'learner');
  const voters = Math.max(state.checks.firstVoters, members.length - learners.length);
  const isWhole = isWholeWithout(members, { gone: gone.map(({ spec }) => spec.member), voters });
  return isWhole ? suspects.filter((one) => gone.includes(one)) : [];
}
