/**
 * The requests that were answered as done and durable. None may be forgotten, whatever becomes of
 * the workflow that took it (OPS-16). stored-holds.ts judges pauses and stops.
 */
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../../workflows/messages.ts';
import type { RaftNode } from './raft-group.ts';
import type { Server } from '../temporal/server.ts';

type Status = MigrationStatus | ClusterStatus | FleetStatus;

/** A permission that was given before lasts a minute, and orders travel for seconds. */
const arrivalMs = 120_000;

export class AnsweredRequests {
  /** Something has failed, which may make the members refuse a finalize. */
  mayRefuse = false;
  isStoreUp = (): boolean => true;
  readonly #server: Server;
  /** By workflow, how often it had ended before. A cluster that begins anew asks again. */
  readonly #approved = new Map<string, number>();
  #approvedWave = 0;
  /** By cluster, the workflow that was asked to finalize it, and its soaking migrations then. */
  readonly #finalized = new Map<string, { by: string; migrations: readonly string[] }>();
  /** By the name of a cluster or member, or by '' for all, since when it must not be stopped. */
  readonly #rolledBack = new Map<string, number>();
  readonly #skipped = new Map<string, number>();
  /** By cluster, since when it has been seen to overlook its finalize. */
  readonly #idleMs = new Map<string, number>();
  #requests = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Before a request is sent. @returns the number by which its answer is known to be the last */
  requested(action: string): number {
    if (action === 'resume' || action === 'rollback --cancel') this.#rolledBack.clear();
    if (/^(rollback|abandon|skip)/.test(action)) this.#finalized.clear();
    return (this.#requests += 1);
  }

  /** @param before the status when the request was sent */
  answered(
    workflowId: string,
    { action, number, member }: { action: string; number: number; member: string | null },
    before: Status,
  ): void {
    const { nowMs } = this.#server.world;
    const cluster = 'members' in before ? before.rollout.cluster : '';
    if (action === 'approve' && 'members' in before)
      this.#approved.set(workflowId, this.#server.ends.get(workflowId) ?? 0);
    if (action === 'approve' && 'waves' in before)
      this.#approvedWave = Math.max(this.#approvedWave, askedWave(before));
    if (action === 'skip' && 'members' in before) this.#skipped.set(`${cluster}/${member}`, nowMs);
    if (number !== this.#requests || 'input' in before) return;
    if (action === 'rollback')
      this.#rolledBack.set(cluster && member ? `${cluster}/${member}` : cluster, nowMs);
    if (action !== 'complete') return;
    const soaking =
      'members' in before
        ? [cluster]
        : before.clusters.flatMap((one) => (one.stage === 'soaking' ? one.cluster : []));
    for (const name of soaking) {
      const status = 'members' in before ? before : this.#statusOf(name);
      this.#finalized.set(name, { by: workflowId, migrations: soakingIn(status) });
    }
  }

  beforeStop(node: RaftNode, scheduledMs: number): void {
    const since = [node.name, node.cluster, ''].map((name) => this.#rolledBack.get(name));
    if (since.some((ms = Infinity) => scheduledMs > ms + arrivalMs) && !node.isStopped)
      this.#forgotten(`the rollback of ${node.name}`);
    if (scheduledMs > (this.#skipped.get(node.name) ?? Infinity) + arrivalMs)
      this.#forgotten(`the skip of ${node.name}`);
  }

  look(workflowId: string, status: Status): void {
    const { kind = '' } = status.waiting ?? {};
    if (!this.isStoreUp()) return this.#idleMs.clear();
    for (const id of this.#idleMs.keys()) if (!this.#server.isRunning(id)) this.#idleMs.delete(id);
    if ('waves' in status && kind === 'wave-approval' && askedWave(status) <= this.#approvedWave)
      this.#forgotten(`the approval of wave ${this.#approvedWave + 1}`);
    if (!('members' in status)) return;
    const isApproved = this.#approved.get(workflowId) === (this.#server.ends.get(workflowId) ?? 0);
    if (kind.endsWith('approval') && isApproved) this.#lasts(workflowId, 'approval');
    else if (this.#overlooksFinalize(status)) this.#lasts(workflowId, 'finalize');
    else this.#idleMs.delete(workflowId);
  }

  /** Whether the operator should watch a little longer before asking again. */
  isInDoubt(workflowId: string): boolean {
    return (
      this.#idleMs.has(workflowId) || (workflowId.startsWith('fleet/') && this.#idleMs.size > 0)
    );
  }

  #overlooksFinalize(status: ClusterStatus): boolean {
    const { by = '', migrations = [] } = this.#finalized.get(status.rollout.cluster) ?? {};
    const isIdle = status.waiting?.kind === 'finalize' || status.waiting?.kind === 'soak';
    const isLeft = soakingIn(status).some((one) => migrations.includes(one));
    return isIdle && isLeft && !this.mayRefuse && this.#server.isRunning(by);
  }

  #lasts(workflowId: string, what: string): void {
    const { nowMs } = this.#server.world;
    const sinceMs = Math.max(this.#idleMs.get(workflowId) ?? nowMs, this.#server.heldMs);
    this.#idleMs.set(workflowId, sinceMs);
    if (nowMs > sinceMs + arrivalMs) this.#forgotten(`the ${what} of ${workflowId}`);
  }

  #statusOf(cluster: string): ClusterStatus | undefined {
    const run = this.#server.runOf(`cluster/${cluster}`);
    try {
      return run?.closing === null ? (run.query('clusterStatus') as ClusterStatus) : undefined;
    } catch {
      return undefined;
    }
  }

  #forgotten(what: string): void {
    this.#server.world.violate('a request that was answered as done is forgotten', what);
  }
}

function askedWave({ waves }: FleetStatus): number {
  return waves.findIndex(({ state }) => state === 'approval');
}

function soakingIn(status: ClusterStatus | undefined): string[] {
  const soaking = status?.members.filter(({ stage }) => stage === 'soaking') ?? [];
  return soaking.map(({ member, migrationId }) => `${member} ${migrationId}`);
}
