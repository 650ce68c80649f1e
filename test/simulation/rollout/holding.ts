/** `pause` and `stop` during an outage: the clients' own code, on the simulated server. */
import { confirmHold, type Confirmer } from '../../../client/resume/confirm-hold.ts';
import { deliverHolds } from '../../../client/resume/deliver-holds.ts';
import {
  holdRun,
  holdWithoutTemporal,
  isUntaken,
  type Holder,
  type HoldRequest,
} from '../../../client/resume/hold-run.ts';
import { keepHold } from '../../../control/runs/stored-decisions.ts';
import { fail, QuorumshiftError } from '../../../core/errors.ts';
import type { Accepted, SentHold } from '../../../workflows/messages.ts';
import type { Server } from '../temporal/server.ts';
import type { ControlPlane } from './control-plane.ts';
import { Resuming, subjectOf } from './resuming.ts';

/** How far the hold has come, or the code of the refusal. */
export type HoldAnswer = 'in effect' | 'lifted already' | QuorumshiftError['code'];

const controlTimeoutMs = 15_000;

export class Holding {
  /** Until this time, a client reaches only the store. */
  temporalDownUntilMs = 0;
  /** An update that has timed out still reaches its workflow, as it may on a real server. */
  deliversLateUpdates = false;
  readonly #server: Server;
  readonly #control: ControlPlane;

  constructor(server: Server, control: ControlPlane) {
    this.#server = server;
    this.#control = control;
  }

  async hold(workflowId: string, given: Partial<HoldRequest> = {}): Promise<HoldAnswer> {
    const usual = { kind: 'paused', by: 'operator', reason: 'simulated' } as const;
    const request = { ...usual, operationId: this.#server.newId(), ...given };
    const holder = this.#holder(workflowId, request);
    const subject = subjectOf(workflowId);
    const keep = (failure: unknown): Promise<Accepted> =>
      isUntaken(failure) ? holdRun(holder, subject, { request, failure }) : Promise.reject(failure);
    const answer =
      this.#server.world.nowMs < this.temporalDownUntilMs
        ? this.#withoutTemporal(holder, workflowId, request)
        : holder.send().catch(keep);
    try {
      return (await answer).fresh ? 'in effect' : 'lifted already';
    } catch (error) {
      if (error instanceof QuorumshiftError) return error.code;
      throw error;
    }
  }

  #withoutTemporal(holder: Holder, workflowId: string, request: HoldRequest): Promise<Accepted> {
    void this.#deliverLater();
    const failure = fail('temporal.unavailable', { address: 'simulated', reason: 'it is down' });
    return holdWithoutTemporal(holder.store, subjectOf(workflowId), { request, failure });
  }

  /** The store worker's round after Temporal has returned. */
  async #deliverLater(): Promise<void> {
    const { world } = this.#server;
    do await world.sleep(10_000);
    while (world.nowMs < this.temporalDownUntilMs || !this.#isStoreUp);
    await deliverHolds(this.#control.store, (to, sent) => this.#signal(to, sent));
  }

  get #isStoreUp(): boolean {
    return this.#server.world.nowMs >= this.#control.storeDownUntilMs;
  }

  /** The API has the store open, and needs no worker for it. */
  #holder(workflowId: string, request: HoldRequest): Holder {
    const server = this.#server;
    const { sources } = new Resuming(server, this.#control);
    const holder: Holder = {
      sources,
      store: {
        recall: (asked) => sources.recall(asked),
        keep: async (asked) => (this.#isStoreUp ? keepHold(this.#control.store, asked) : null),
      },
      signal: (to, sent) => this.#signal(to, sent),
      pauseOnMachines: async (pauses) => {
        if (!server.hasWorker) return [];
        const start = { type: 'pauseOnMachines', workflowId: `ask/${server.newId()}` };
        const closing = await server.start({ ...start, args: [pauses] });
        return closing.as === 'completed' ? (closing.result as boolean[]) : [];
      },
      send: async () => {
        const subject = subjectOf(workflowId);
        const id = server.memoOf(workflowId)?.[subject.idName];
        const accepted = { ...(await this.#update(workflowId, request)), [subject.idName]: id };
        return confirmHold(confirmer, subject, { request, accepted });
      },
    };
    const confirmer: Confirmer = {
      ...holder,
      status: async (id) => {
        const [kind] = id.split('/');
        const query = kind === 'replica' ? 'status' : `${kind}Status`;
        const status = server.hasWorker ? server.runOf(id)?.query(query) : null;
        return (status ?? null) as Awaited<ReturnType<Confirmer['status']>>;
      },
      sleep: (ms) => server.world.sleep(ms),
    };
    return holder;
  }

  async #update(workflowId: string, { kind, ...given }: HoldRequest): Promise<Accepted> {
    const server = this.#server;
    const name = kind === 'stopped' ? 'stop' : 'pause';
    const refusal = (actual: string): Error =>
      fail('rollout.illegal-action', { action: name, subject: workflowId, required: '', actual });
    if (!server.isRunning(workflowId)) throw refusal('it is not running');
    const send = (): Promise<Accepted> =>
      server.update(workflowId, { name, given }).then(
        (accepted) => accepted as Accepted,
        (error: unknown) => Promise.reject(refusal(String(error))),
      );
    if (server.hasWorker) return send();
    if (this.deliversLateUpdates) send().catch(() => {});
    await server.world.sleep(controlTimeoutMs);
    const details = { action: name, replica: workflowId, waitedMs: controlTimeoutMs };
    throw fail('control.unreachable', details);
  }

  /** The server accepts a signal even without a worker. */
  async #signal(workflowId: string, given: SentHold): Promise<void> {
    this.#server.update(workflowId, { name: 'keptHold', given }).catch(() => {});
    await this.#server.world.sleep(1);
  }
}
