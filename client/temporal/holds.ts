/** A pause or a stop through Temporal, the same for each kind of run (OPS-20). */
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import { isGrpcServiceError, NamespaceNotFoundError, ServiceError } from '@temporalio/client';

import { clusterWorkflowId, runIdOf } from '../../core/ids.ts';
import type { Hold } from '../../core/decisions/decision.ts';
import type { Accepted } from '../../workflows/messages.ts';
import { confirmHold, type Confirmer } from '../resume/confirm-hold.ts';
import { holdRun, holdWithoutTemporal, isUntaken } from '../resume/hold-run.ts';
import type { RunSubject } from '../run-names.ts';
import { TemporalSources, type StoreReader } from './temporal-sources.ts';
import type { ClientOptions, OperationOptions, PauseOptions } from './workflow-calls.ts';

export class Holds {
  readonly #options: ClientOptions;
  readonly #by: string;

  constructor(options: ClientOptions, by: string) {
    this.#options = options;
    this.#by = by;
  }

  /**
   * @param update sends the request to the workflow
   * @throws `hold.kept`, `hold.not-on-machine`, `hold.not-kept`, and what `update` throws
   */
  async request(
    subject: RunSubject,
    { kind, reason = '', operationId = randomUUID(), signal }: PauseOptions & Pick<Hold, 'kind'>,
    update: (options: OperationOptions) => Promise<Accepted>,
  ): Promise<Accepted> {
    const request = { kind, by: this.#by, reason, operationId };
    const send = async (): Promise<Accepted> => {
      const accepted = await update({ operationId, signal });
      return confirmHold(this.#confirmer(), subject, { request, accepted });
    };
    try {
      return await send();
    } catch (failure) {
      if (!isUntaken(failure) && !isOfTemporal(failure)) throw failure;
      return this.#keep(subject, { request, failure }, send);
    }
  }

  #confirmer(): Confirmer {
    const sources = new TemporalSources(this.#options);
    return {
      sources,
      store: sources,
      signal: (workflowId, sent) => sources.signalHold(workflowId, sent),
      status: (workflowId) => sources.status(workflowId),
      sleep: delay,
    };
  }

  async #keep(
    subject: RunSubject,
    given: Parameters<typeof holdRun>[2],
    send: () => Promise<Accepted>,
  ): Promise<Accepted> {
    const { client, runs: open, openStore } = this.#options;
    const isDown = isOfTemporal(given.failure);
    const local = open === undefined ? ((await openStore?.()) ?? null) : null;
    try {
      const isOurs = local !== null && (isDown || (await this.#knowsRun(local, subject)));
      const runs = isOurs ? local : open;
      if (isDown && runs === undefined) throw given.failure;
      const sources = new TemporalSources({ client, runs });
      if (isDown) return await holdWithoutTemporal(sources, subject, given);
      const signal = sources.signalHold.bind(sources);
      const pauseOnMachines = sources.pauseOnMachines.bind(sources);
      return await holdRun(
        { sources, store: sources, signal, pauseOnMachines, send },
        subject,
        given,
      );
    } finally {
      await local?.close();
    }
  }

  /**
   * Whether the store knows the run. This machine may have the store of another control plane,
   * which none of this control plane's workers reads.
   */
  async #knowsRun(store: StoreReader, { workflowId }: RunSubject): Promise<boolean> {
    const latest = await new TemporalSources(this.#options).latest(workflowId);
    const id = latest?.id ?? undefined;
    const asked = [{ subject: workflowId, id }];
    if (workflowId.startsWith('replica/')) {
      const rollout = clusterWorkflowId(workflowId.split('/')[1] ?? '');
      asked.push({ subject: rollout, id: id && runIdOf({ subject: workflowId, id }) });
    }
    const answers = await Promise.all(asked.map((one) => store.recall(one).catch(() => null)));
    return answers.some((answer) => answer?.past != null);
  }
}

/** Whether Temporal itself has failed the call. */
export function isOfTemporal(error: unknown): boolean {
  return (
    error instanceof ServiceError ||
    error instanceof NamespaceNotFoundError ||
    isGrpcServiceError(error)
  );
}
