/**
 * The accounts that a fleet gives of itself and its clusters, for its situation (core/situation/).
 * Pure.
 */
import { unknownAbandon } from '../../core/decisions/decision.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import type { Account } from '../../core/situation/answers.ts';
import { decidedOf, isHeld, noteworthy, pauseAdvice, runHolds } from '../shared/decisions.ts';
import type { FleetCluster } from './clusters.ts';
import { rollbackRecordOf } from './decisions.ts';
import { areFound, clustersAt, isResumed, rollbackOf, type FleetState } from './state.ts';

/** Limits the accounts, so that a status stays below a few tens of kB. */
const mostAccounts = 200;

export function fleetAccounts(state: FleetState): [Account, ...Account[]] {
  const { clusters } = state;
  const { holds, ...own } = ownAccount(state);
  // Until the fleet has found all its clusters, it omits `holds`, so that the store is asked.
  const isWhole = areFound(state);
  const urgency = ({ lost, mayBeDown }: FleetCluster): number => lost + Number(mayBeDown === true);
  // During a rollback, a failed cluster rolls back in its turn, so it needs no resume.
  const awaitsTurn = ({ rollingBack }: FleetCluster) => rollbackOf(state) !== null && !rollingBack;
  const parts = clusters
    .toSorted((a, b) => urgency(b) - urgency(a))
    .flatMap((one) => clusterAccounts(one, one.retry || awaitsTurn(one)));
  const named = new Set(parts.map(({ subject }) => subject));
  for (const { cluster, report } of clustersAt(state, 'under-way')) {
    const subject = clusterWorkflowId(cluster);
    if (named.has(subject)) continue;
    const isStarting = report === null || (report.stage === 'preflight' && report.waiting === null);
    // A restarted cluster has not yet reported any pause that the store has for it, so its holds
    // are unknown.
    if (isStarting && isResumed(state)) parts.push({ subject });
    // A held fleet names its clusters in progress, so that a status can check that they still run.
    else if (isHeld(state)) parts.push({ subject, holds: [] });
  }
  const first = parts.toSorted((a, b) => rank(a) - rank(b)).slice(0, mostAccounts);
  return [{ ...own, ...(isWhole && holds && { holds }) }, ...first];
}

export function ownAccount(state: FleetState): Account {
  const { request, storing, startedMs } = state;
  const { abandon } = state.controls;
  return {
    subject: state.subject,
    ...(storing.stage !== 'reading' && { holds: runHolds(state) }),
    ...decidedOf(state),
    ...(abandon && { abandon }),
    // A scheduled run counts from when it was due, which may be long before its start.
    ...(request.dueMs === undefined && { startedMs: storing.firstStartedMs ?? startedMs }),
  };
}

function rank({ abandon, isDown, holds }: Account): number {
  return [abandon, isDown, holds?.length, holds === undefined, true].findIndex(Boolean);
}

function clusterAccounts(member: FleetCluster, retry = member.retry): Account[] {
  const { cluster, standing, absent, report, accounts = [] } = member;
  if (standing === 'ended' || standing === 'foreign') return [];
  const subject = clusterWorkflowId(cluster);
  const reported = accounts.find((one) => one.subject === subject);
  const { holds = [], abandon = unknownAbandon(subject) } = reported ?? {};
  const [back] = rollbackRecordOf(member);
  const decided = absent ? back && [back] : reported?.decided;
  const isAbandoned = absent && report?.outcome === 'abandoned';
  const isKnown = absent
    ? report?.outcome === 'rolled-back' || member.rolledBack !== undefined
    : standing !== 'failed' || member.accounts;
  const own: Account = {
    subject,
    // A cluster's pause ends with its workflow.
    ...(isKnown && { holds: absent ? [] : holds }),
    ...(isAbandoned && { abandon }),
    ...(decided && { decided }),
    ...(back && { staysBack: back.id }),
    ...(standing === 'failed' && !retry && !member.rolledBack && { hasFailed: true }),
  };
  // A failure whose retry only waits for a slot needs no further resume.
  const parts = accounts
    .filter((one) => !absent && one.subject !== subject)
    .map(({ hasFailed, ...one }) => ({ ...one, ...(hasFailed && !retry && { hasFailed }) }));
  return noteworthy([own, ...parts]);
}

/** Says who holds the fleet or one of these clusters, and which command lifts the hold. */
export function holdAdvice(
  state: FleetState,
  clusters: readonly FleetCluster[] = [],
): { reason: string; next: string } {
  const parts = clusters.flatMap((one) => clusterAccounts(one));
  return pauseAdvice(runHolds(state), [ownAccount(state), ...parts]);
}
