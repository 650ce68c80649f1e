/** Applies the decisions in a fleet's ledger to the rollout and its clusters (OPS-16). Pure. */
import { decisionOf, type Decision } from '../../core/decisions/decision.ts';
import { lackedBy, standingOf, type Ledger } from '../../core/decisions/ledger.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import type { WithDecisions } from '../messages.ts';
import { learn } from '../shared/decisions.ts';
import type { FleetCluster } from './clusters.ts';
import { requestAbandon } from './parts/controls.ts';
import { clustersAt, sendOrder, type FleetState } from './state.ts';

/** @param beforeSending may queue other orders, each of which carries the decisions too */
export function takeDecisions(
  state: FleetState,
  copy: Ledger = [],
  beforeSending = () => {},
): void {
  const gained = learn(state, copy).filter(({ subject }) => subject === state.subject);
  const abandon = standingOf(state.decisions, 'abandoned', state.subject);
  if (abandon !== undefined) requestAbandon(state, abandon);
  beforeSending();
  if (!gained.some(isHeeded)) return;
  const ordered = new Set(state.orders.map(({ to }) => to));
  // Send to the clusters in progress first, because every cluster needs its own signal, and all
  // signals are queued at once.
  const moving = clustersAt(state, 'under-way', 'between-steps', 'failed');
  for (const member of [...moving, ...clustersAt(state, 'soaking', 'soaked')])
    if (!member.absent && !ordered.has(member.cluster))
      sendOrder(state, member, { order: 'decide' });
}

/** The records that each cluster gets with every start and order. */
export function forClusters({ decisions, subject }: FleetState): WithDecisions {
  const own = decisions.filter((one) => one.subject === subject);
  return own.length === 0 ? {} : { decisions: own };
}

/** Merges the ledger from a cluster's report, and sends the cluster the records that it lacks. */
export function exchangeDecisions(
  state: FleetState,
  member: FleetCluster,
  copy: Ledger = [],
): void {
  takeDecisions(
    state,
    copy.filter(({ subject }) => subject === state.subject),
  );
  const isLacking = lackedBy(copy, forClusters(state).decisions ?? []).some(isHeeded);
  if (isLacking) sendOrder(state, member, { order: 'decide' });
}

function isHeeded({ kind }: Decision): boolean {
  return kind !== 'abandoned';
}

/** The record of a cluster that has ended with a person's rollback. */
export function rollbackRecordOf({ cluster, rolledBack }: FleetCluster): Decision<'rolled-back'>[] {
  if (rolledBack === undefined) return [];
  const subject = clusterWorkflowId(cluster);
  const { id } = decisionOf('rolled-back', subject, {
    ...rolledBack,
    operationId: JSON.stringify([rolledBack.by, rolledBack.reason]),
  });
  return [{ id, kind: 'rolled-back', subject, by: rolledBack.by, reason: rolledBack.reason }];
}
