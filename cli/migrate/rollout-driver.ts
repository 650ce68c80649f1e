/** Makes the requests that an operator would make to a cluster's rollout. */
import type { MigrationReport } from '../../client/migrations.ts';
import { ClusterClient } from '../../client/temporal/cluster-client.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import type { ClientOptions } from '../../client/temporal/workflow-calls.ts';
import { hasCode } from '../../core/errors.ts';
import { isInTransition } from '../../core/phases.ts';
import { clusterView } from '../../core/view/cluster-view.ts';
import type { Wait } from '../../core/view/run-view.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { clusterPlanText, isRefused } from '../text/cluster-text.ts';
import { watchedCluster } from '../watch/watched-cluster.ts';
import type { MemberRecord } from '../../remote/contract.ts';
import { memberNews, soakNews, waitNews } from './migrate-text.ts';

export type Decision = 'finalize' | 'rollback';

export interface Standing {
  readonly state: 'working' | 'soaked' | 'stuck' | 'ended';
  readonly news: readonly string[];
  /** When it began to wait. */
  readonly sinceMs?: Wait['sinceMs'] | undefined;
}

export interface Driver {
  plan(): Promise<{ readonly plan: object; readonly text: string; readonly isRefused: boolean }>;
  /** Makes the next request if one is due. It is called again and again. */
  advance(decision: Decision | null): Promise<Standing>;
  /** Whether it has ended, with every member finalized that needed a migration. */
  isComplete(): Promise<boolean>;
  /** Tries again what has failed. */
  resume(decision: Decision | null): Promise<void>;
}

export interface Driven {
  readonly clientOptions: ClientOptions;
  readonly rollout: ClusterRollout;
  /** A server that does not start on its target is rolled back. A user's policy decides itself. */
  readonly undoesFailedStart: boolean;
  readonly records: () => Promise<MemberRecord[]>;
}

export const rollbackReason = 'requested with quorumshift migrate';

export const failedStartReason = 'it does not start on its target';

export function hasFailedToStart({ status }: MigrationReport): boolean {
  const isStarting = status?.phase === 'start' || status?.phase === 'probe';
  return isStarting && status.waiting?.kind === 'failed' && status.actions.includes('rollback');
}

/**
 * Requests each rollback once. One that fails returns the server to its target (AVAIL-3), and a
 * repeated request would turn it around again and again.
 */
export function rollingBackOnce(client: MigrationClient) {
  const sent = new Set<string>();
  /** @returns whether it has made the request */
  return async ({ replica, migrationId, status }: MigrationReport, reason: string) => {
    const request = `${replica.member} ${migrationId} ${reason}`;
    const isSettled = status?.waiting?.kind === 'soak' || status?.waiting?.kind === 'finalize';
    if (sent.has(request) && !isSettled) return false;
    await client.rollback(replica, reason);
    sent.add(request);
    return true;
  };
}

/** A rollout that has stopped may still be bringing this member back. */
function isMoving({ run, status }: MigrationReport): boolean {
  if (run !== 'running') return false;
  if (status === null) return true;
  const { waiting, phase } = status;
  return isInTransition(phase) && (waiting === null || waiting.kind === 'host-unreachable');
}

export function rolloutDriver({
  clientOptions,
  rollout,
  records,
  undoesFailedStart,
}: Driven): Driver {
  const client = new ClusterClient(clientOptions);
  const { cluster, rolloutId, policy } = rollout;
  const isAnyOpen = async () => (await records()).some(({ state }) => state === 'open');
  const rollBack = rollingBackOnce(new MigrationClient(clientOptions));
  let isStarted = false;
  let sent: Decision | null = null;

  /** A start would migrate the members of a rollout again that has been rolled back. */
  async function isOver(decision: Decision | null): Promise<boolean> {
    const report = await client.status(cluster).catch((error: unknown) => {
      if (hasCode(error, 'rollout.not-found')) return null;
      throw error;
    });
    const run = report?.rolloutId === rolloutId ? report.run : null;
    if (run === 'running' || (await isAnyOpen())) return false;
    return run === 'completed' || decision === 'rollback';
  }

  return {
    async plan() {
      const plan = await client.plan(rollout);
      const text = clusterPlanText(plan, policy.replica.bytesPerSecond);
      return { plan, text, isRefused: isRefused(plan) };
    },

    async advance(decision) {
      if (!isStarted) {
        if (await isOver(decision)) return { state: 'ended', news: [] };
        await client.start(rollout);
        isStarted = true;
      }
      const report = await client.status(cluster);
      const { members, waiting, actions, soakEndsMs } = clusterView(report);
      const news = [
        ...members.flatMap(memberNews),
        ...(waiting?.kind === 'soak' ? soakNews(soakEndsMs) : waitNews(waiting, report.failure)),
      ];
      if (report.run !== 'running') return { state: 'ended', news };
      const down = undoesFailedStart ? report.migrations.find(hasFailedToStart) : undefined;
      const isSoaking = waiting?.kind === 'soak' || waiting?.kind === 'finalize';
      if (decision === 'rollback' && sent !== decision && actions.includes('rollback')) {
        await client.rollback(cluster, { member: null, reason: rollbackReason });
        sent = decision;
      } else if (
        decision === 'rollback' &&
        waiting !== null &&
        waiting.kind !== 'member' &&
        !(await isAnyOpen())
      ) {
        await client.abandon(cluster, 'no member is left to roll back');
      } else if (decision === 'finalize' && sent !== decision && isSoaking) {
        await client.finalize(cluster);
        sent = decision;
      } else if (down !== undefined && (await rollBack(down, failedStartReason))) {
        return { state: 'working', news };
      } else if (waiting?.kind === 'approval') {
        // The operator has confirmed the plan.
        await client.approve(cluster);
      } else {
        // A staged rollout soaks a second time.
        if (sent === 'finalize' && report.status?.stage === 'moving') sent = null;
        const { needsOperator, awaitsComplete } = watchedCluster(report);
        if (needsOperator && !report.migrations.some(isMoving))
          return { state: 'stuck', news, sinceMs: waiting?.sinceMs };
        if (awaitsComplete && decision === null) return { state: 'soaked', news };
      }
      return { state: 'working', news };
    },

    isComplete: async () => clusterView(await client.status(cluster)).outcome === 'finalized',

    async resume() {
      await client.resume(cluster);
      sent = null;
    },
  };
}
