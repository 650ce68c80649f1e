/** Reads the freezes of a run for its status, its plan or its start (OPS-21). */
import type { Client } from '@temporalio/client';

import type { Recalled } from '../../activities/contract.ts';
import type { FreezeScope } from '../../control/freezes/freeze-coverage.ts';
import { fail } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import {
  freezeText,
  standingAt,
  withFreezes,
  type WithFreezes,
} from '../../core/migration/freezes.ts';
import { hasStore } from '../temporal/recent-pollers.ts';
import { TemporalSources } from '../temporal/temporal-sources.ts';
import type { ClientOptions } from '../temporal/workflow-calls.ts';
import { freezeQuestion } from './freeze-question.ts';
import { oneLine } from '../../core/text/one-line.ts';

/** A question through a worker is a workflow, and a watched status is read every second. */
const reusedMs = 5_000;

export class FreezeReader {
  readonly #options: Pick<ClientOptions, 'runs' | 'openStore'> & { readonly client: Client };
  readonly #recent = new Map<string, Promise<WithFreezes>>();

  constructor(options: ClientOptions) {
    this.#options = options;
  }

  /** Empty if the store does not answer, because its caller works without the store. */
  async read(scope: FreezeScope): Promise<WithFreezes> {
    return withFreezes((await this.#ask(scope).catch(() => null))?.freezes);
  }

  /** As {@link read}, but an answer that came through a worker may be a few seconds old. */
  recent(scope: FreezeScope): Promise<WithFreezes> {
    if (this.#options.runs !== undefined) return this.read(scope);
    const key = JSON.stringify(scope);
    const known = this.#recent.get(key);
    if (known !== undefined) return known;
    const answer = this.read(scope);
    this.#recent.set(key, answer);
    void answer.then(() => setTimeout(() => this.#recent.delete(key), reusedMs).unref());
    return answer;
  }

  /** @throws `freeze.standing` */
  async requireUnfrozen(replica: ReplicaName): Promise<void> {
    const answer = await this.#ask({ clusters: [replica.cluster] }).catch(() => null);
    const [freeze] = standingAt(answer?.freezes ?? [], answer?.nowMs ?? Date.now());
    if (freeze === undefined) return;
    throw fail('freeze.standing', {
      replica: replicaText(replica),
      reason: oneLine(freezeText(freeze)),
    });
  }

  async #ask(scope: FreezeScope): Promise<Recalled | undefined> {
    const { client, runs, openStore } = this.#options;
    const question = freezeQuestion(scope);
    if (runs !== undefined || (await hasStore(client))) {
      const answer = await new TemporalSources(this.#options).recall(question);
      if (answer !== null) return answer;
    }
    const local = await openStore?.();
    try {
      return await local?.recall(question);
    } finally {
      await local?.close();
    }
  }
}
