/**
 * The accounts that a rollout gives of itself and its members, for its situation (core/situation/).
 * Pure.
 */
import { unknownAbandon } from '../../core/decisions/decision.ts';
import { holdsOf } from '../../core/decisions/ledger.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import type { Account } from '../../core/situation/answers.ts';
import { decidedOf, isHeld, noteworthy, runHolds } from '../shared/decisions.ts';
import { isAbandoned, isOpen, type Member } from './members.ts';
import {
  clusterNameOf,
  decisionAbout,
  lastingRollback,
  memberSubject,
  retriedByResume,
  type ClusterState,
} from './state.ts';

export function clusterAccounts(state: ClusterState): [Account, ...Account[]] {
  const { storing, controls, startedMs, members } = state;
  const { abandon } = controls;
  const { coordinator: parent } = state.fleet;
  const cluster = clusterNameOf(state);
  const own = {
    subject: state.subject,
    ...(parent !== null && { parent }),
    ...(storing.stage !== 'reading' && { holds: runHolds(state) }),
    ...decidedOf(state),
    ...(abandon && { abandon }),
    startedMs: storing.firstStartedMs ?? startedMs,
  };
  const retried = retriedByResume(state);
  const parts = members.flatMap((one) =>
    isUnfound(state, one)
      ? { subject: replicaWorkflowId({ cluster, member: one.spec.member }), ask: one.spec.host }
      : memberAccount(state, one, retried.includes(one)),
  );
  return [own, ...noteworthy(parts)];
}

/**
 * The accounts for a status. In two cases only the member's machine knows whether the node is down,
 * so the account names that machine: a resumed rollout has not received the member's phase yet, or
 * the member's new workflow has not read its record yet.
 */
export function shownAccounts(state: ClusterState): Account[] {
  const accounts = clusterAccounts(state);
  const cluster = clusterNameOf(state);
  const isSearching = state.stages.lifecycle.is === 'finding' && isResumed(state);
  for (const member of state.members) {
    const { spec, report, record } = member;
    const isRestarted = isOpen(member) && record.namesMigration === 'yes';
    const isUnread =
      report?.phase === null && (isRestarted || report.waiting?.kind === 'host-unreachable');
    const subject = replicaWorkflowId({ cluster, member: spec.member });
    const at = accounts.findIndex((one) => one.subject === subject);
    // A report that is older than this workflow may be the last report of a run that has since been
    // lost.
    const mayBeOld = accounts[at]?.isDown === true && (report?.seq ?? Infinity) < state.startedMs;
    if (!isUnread && !mayBeOld && !(isSearching && (report?.phase ?? null) === null)) continue;
    accounts[at < 0 ? accounts.length : at] = { ...accounts[at], subject, ask: spec.host };
  }
  return accounts;
}

function isResumed({ storing, startedMs }: ClusterState): boolean {
  return (storing.firstStartedMs ?? Infinity) < startedMs;
}

/**
 * Whether an interrupted workflow may have stopped the member, and the member's agent has not
 * answered since.
 */
function isUnfound(state: ClusterState, { spec, report }: Member): boolean {
  const { lifecycle } = state.stages;
  const isAway =
    lifecycle.is === 'finding' && lifecycle.away.some(({ host }) => host === spec.host);
  return isResumed(state) && isAway && report === null;
}

function memberAccount(state: ClusterState, member: Member, isRetried: boolean): Account[] {
  const { spec, stage, report } = member;
  const { account, outage } = member.details;
  const subject = memberSubject(state, member);
  const staysBack = lastingRollback(state, member)?.id;
  if (staysBack !== undefined) return [{ subject, holds: [], staysBack }];
  // A resume is also sent to a failed migration whose workflow still runs.
  const awaitsResume = isRetried || (stage === 'failed' && isOpen(member));
  const failed = awaitsResume && ({ hasFailed: true } as const);
  const abandon =
    decisionAbout(state, member, 'abandoned') ??
    (isAbandoned(member) ? (account?.abandon ?? unknownAbandon(subject)) : undefined);
  if (abandon !== undefined)
    return [{ subject, holds: [], ...account, abandon, ...failed, ask: spec.host }];
  // The member's workflow has failed, so only the machine knows whether the node is down.
  if (stage === 'failed' && report?.failed === true && member.record.namesMigration !== undefined)
    return [{ subject, holds: [], ...failed, ask: spec.host }];
  if (!isOpen(member) || report === null || account === undefined)
    return [{ subject, holds: isOpen(member) ? holdsOf(state.decisions, subject) : [], ...failed }];
  // A member does not report each step, so its node counts as down only if the migration has
  // failed, is held or is overdue. A pause of the rollout counts even if the member reports no
  // hold, because the pause order may have been lost with an earlier workflow, or an operator may
  // have resumed only the member.
  const stays =
    isHeld(state) ||
    account.hasFailed === true ||
    account.holds?.length !== 0 ||
    outage?.isOverdue === true;
  return [{ ...account, ...failed, isDown: account.isDown === true && stays }];
}
