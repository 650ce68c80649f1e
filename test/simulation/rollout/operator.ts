/** Operators who may do anything that a status offers, and follow the printed remedies. */
import { ApplicationFailure } from '@temporalio/common';

import { idsOf } from '../../../core/decisions/decision.ts';
import { messageOf } from '../../../core/errors.ts';
import { ownSituation } from '../../../core/situation/situation.ts';
import { waitOf } from '../../../core/view/run-view.ts';
import type {
  Accepted,
  ClusterStatus,
  FleetStatus,
  MigrationStatus,
} from '../../../workflows/messages.ts';
import { checkNextSteps } from '../next-steps.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { AnsweredRequests } from './answered-requests.ts';
import type { Model } from './model.ts';
import type { Resuming } from './resuming.ts';

type Judge = Pick<Model, 'requested' | 'retried' | 'leftOut' | 'stands'>;

type Status = MigrationStatus | ClusterStatus | FleetStatus;

const queries: Readonly<Record<string, string>> = {
  replica: 'status',
  cluster: 'clusterStatus',
  fleet: 'fleetStatus',
};

/** The update behind an action of a migration's status, where its name differs. */
const updates: Readonly<Record<string, string>> = {
  approve: 'approveCutover',
  'rollback --cancel': 'cancelRollback',
};

/** The action that the remedy of each wait names first. */
const remedies: Readonly<Record<string, string>> = {
  approval: 'approve',
  'wave-approval': 'approve',
  finalize: 'complete',
  paused: 'resume',
  stopped: 'resume',
  failed: 'resume',
  budget: 'resume',
};

export class Operator {
  /** The people among whom the author of the next request is chosen. */
  people: readonly string[] = ['operator'];
  onRequest: (workflowId: string, action: string) => void = () => {};
  onUnstoredHold: (workflowId: string) => void = () => {};
  readonly answers: AnsweredRequests;
  readonly #server: Server;
  readonly #world: World;
  readonly #model: Judge;
  readonly #client: Resuming | null;
  readonly #shown = new Map<string, string>();

  /** @param client runs the resumes that statuses print */
  constructor(server: Server, model: Judge, client: Resuming | null = null) {
    this.#client = client;
    this.#server = server;
    this.#world = server.world;
    this.#model = model;
    this.answers = new AnsweredRequests(server);
  }

  /** Returns the workflow's status, or undefined unless it is running and has read its rollout. */
  status(workflowId: string): Status | undefined {
    if (!this.#server.isRunning(workflowId)) return undefined;
    try {
      return this.#server.runOf(workflowId)?.query(queries[kindOf(workflowId)] ?? '') as Status;
    } catch (error) {
      if (messageOf(error).includes('has not been read yet')) return undefined;
      throw error;
    }
  }

  async doAnything(workflowId: string, subject: { cluster: string; member: string | null }) {
    const { actions = [] } = this.status(workflowId) ?? {};
    if (actions.length > 0) await this.request(workflowId, this.#world.pick(actions), subject);
  }

  /** Requests the action, but only if the status offers it. @returns whether it was accepted */
  async request(
    workflowId: string,
    action: string,
    subject: { cluster?: string; clusters?: string[]; member: string | null } = { member: null },
  ): Promise<boolean> {
    const status = this.status(workflowId);
    if (status?.actions.includes(action) !== true) return false;
    const proof = 'view' in status ? status.view?.proof : null;
    const by = this.people.length > 1 ? this.#world.pick(this.people) : 'operator';
    const lift = action === 'resume' ? toName(workflowId, status, by) : undefined;
    const author = { operationId: this.#server.newId(), by, reason: 'simulated' };
    const given = { ...author, ...proof, ...subject, lift, bytesPerSecond: null };
    const name = ('view' in status ? updates[action] : null) ?? action;
    const text = `${workflowId}: ${action} ${subject.member ?? ''}`.trimEnd();
    if (this.#world.trace.at(-1)?.endsWith(text) !== true) this.#world.note('operator', text);
    this.#world.reached.add(`${kindOf(workflowId)} request: ${action}`);
    this.#model.requested(workflowId, action);
    this.onRequest(workflowId, action);
    const number = this.answers.requested(action);
    try {
      const answer = (await this.#server.update(workflowId, { name, given })) as Accepted;
      if (action === 'skip' && 'waves' in status) this.#model.leftOut(subject.cluster ?? '');
      if (answer.isDurable !== false)
        this.answers.answered(workflowId, { action, number, member: subject.member }, status);
      else if (action === 'pause' || action === 'stop') this.onUnstoredHold(workflowId);
      return true;
    } catch (error) {
      // The status offers these actions if they are possible for any member or cluster.
      const isNamed =
        action === 'skip' || subject.member !== null || 'clusters' in subject || lift !== undefined;
      const isOffered = this.status(workflowId)?.actions.includes(action) === true;
      if (error instanceof ApplicationFailure && isOffered && !isNamed) {
        this.#world.violate('an offered action is refused', `${action}: ${messageOf(error)}`);
      }
      return false;
    }
  }

  /** Notes what every workflow waits for. */
  look(): void {
    for (const workflowId of this.#server.runningIds()) {
      const kind = kindOf(workflowId);
      const status = kind === 'group' ? undefined : this.status(workflowId);
      if (status !== undefined) this.answers.look(workflowId, status);
      if (status?.waiting == null) continue;
      checkNextSteps(this.#server, workflowId, status);
      const { waiting } = status;
      this.#world.reached.add(`${kind} waits: ${waiting.kind}`);
      const text = `${workflowId} waits, ${waiting.kind}: ${waiting.reason}`;
      const isNews = this.#shown.get(workflowId) !== text;
      const isPlain = kind === 'replica' && ['soak', 'finalize'].includes(waiting.kind);
      if (isNews && !isPlain) this.#world.note('status', text);
      this.#shown.set(workflowId, text);
      if (kind === 'cluster' && waiting.kind === 'stopped') this.#model.stands(waiting.reason);
    }
  }

  /** Follows the remedy of the rollout, or else that of a cluster or member that it waits for. */
  async followRemedy(workflowId: string): Promise<void> {
    const status = this.status(workflowId);
    if (status === undefined) return;
    if (this.people.length > 1 && this.#world.oneIn(3)) await this.#resumeBlindly(workflowId);
    if (await this.#runPrinted(workflowId)) return;
    const remedy = remedyOf(status);
    if (remedy !== 'resume' && this.answers.isInDoubt(workflowId)) return;
    const back = 'waves' in status && status.clusters.find(({ rolledBackBy }) => rolledBackBy);
    if (back && status.stage !== 'rolling-back') {
      const { cluster } = back;
      if (this.#world.oneIn(2)) await this.request(workflowId, 'skip', { cluster, member: null });
      else await this.request(workflowId, 'resume', { clusters: [cluster], member: null });
    }
    // A cluster answers each order with a report, which then crosses the next order.
    if (remedy === 'resume' && 'waves' in status && this.#world.oneIn(2)) {
      await this.request(workflowId, 'throttle');
    }
    if (remedy !== undefined) await this.request(workflowId, remedy);
    if ('waves' in status) await this.#followClusters(workflowId, status, remedy === 'resume');
  }

  /** A plain resume by somebody who has decided nothing. It may only retry what has failed. */
  async #resumeBlindly(workflowId: string): Promise<void> {
    this.#world.note('operator', `${workflowId}: resume, by a third person`);
    this.#world.reached.add('a third person resumes');
    this.#model.retried(workflowId);
    const given = { operationId: this.#server.newId(), by: 'third person' };
    await this.#server.update(workflowId, { name: 'resume', given }).catch(() => {});
  }

  /**
   * Runs the printed resume of a held or interrupted run, sometimes twice. False if there is none.
   */
  async #runPrinted(workflowId: string): Promise<boolean> {
    const [world, client] = [this.#world, this.#client];
    const { next = null } = (await client?.situation(workflowId)) ?? {};
    if (client === null || next === null) return false;
    const { subject, command, lift } = next;
    world.note('operator', command);
    this.#model.requested(subject, lift === undefined ? 'approve' : 'resume');
    if (lift?.length) this.onRequest(subject, 'resume');
    if (lift !== undefined) this.answers.requested('resume');
    // Another hold or an interruption may have overtaken the command.
    const send = () =>
      client
        .send(subject, next)
        .catch((error: unknown) => world.note('operator', messageOf(error)));
    await send();
    // The models do not learn of the second run of the command, so that run must lift nothing.
    if (lift?.length && world.oneIn(2)) {
      world.reached.add('a printed command is run twice');
      world.after(world.pick([0, 5_000, 100_000]), () => void send());
    }
    return true;
  }

  async #followClusters(
    workflowId: string,
    { clusters }: FleetStatus,
    isResumed: boolean,
  ): Promise<void> {
    for (const { cluster, waiting, stage, paused = false } of clusters) {
      const remedy = remedyOf({ waiting, paused });
      const isFleets = remedy === 'resume' || stage === 'failed' || stage === 'ended';
      // Clusters are resumed and finalized through their fleet, so that its limits hold.
      if (isFleets && !isResumed) await this.request(workflowId, 'resume');
      else if (!isFleets && remedy !== 'complete') await this.followRemedy(`cluster/${cluster}`);
    }
  }
}

/**
 * Returns the action that resolves the printed wait. A run that is paused in the middle of a step
 * reports a different wait.
 */
function remedyOf(status: Parameters<typeof waitOf>[0]): string | undefined {
  return remedies[waitOf(status)?.kind ?? ''];
}

/** The decisions that a resume of the run must name; undefined if a plain one is enough. */
function toName(workflowId: string, { accounts = [] }: Status, by: string): string[] | undefined {
  if (accounts[0]?.holds === undefined) return undefined;
  const holds = accounts[0].holds.filter(({ subject }) => subject === workflowId);
  if (holds.some((hold) => hold.kind === 'stopped' || hold.by !== by)) return idsOf(holds);
  const { next } = ownSituation(accounts);
  const undoesRollback = next?.subject === workflowId && holds.length === 0 && next.lift?.length;
  return undoesRollback ? [...(next.lift ?? [])] : undefined;
}

function kindOf(workflowId: string): string {
  return workflowId.split('/')[0] ?? '';
}
