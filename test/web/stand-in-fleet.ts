/**
 * A Temporal server of the test's own with very many runs, as rollouts and migrations are listed.
 * No worker has them, so that a small machine can hold ten thousand.
 */
import type { Client } from '@temporalio/client';
import { defineSearchAttributeKey } from '@temporalio/common';
import pLimit from 'p-limit';

import type { SearchAttributeName } from '../../core/temporal/search-attributes.ts';
import type { TemporalServer } from '../../worker/dev/temporal-server.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { startTestServer } from '../setup/test-server.ts';

const startedAtOnce = 32;

export class StandInFleet {
  readonly server: TemporalServer;
  readonly #client: Client;

  static async start(): Promise<StandInFleet> {
    const server = await startTestServer({ 'frontend.namespaceRPS': 50_000 });
    return new StandInFleet(server, await connectClient(server));
  }

  private constructor(server: TemporalServer, client: Client) {
    this.server = server;
    this.#client = client;
  }

  /** Of the fleet "prod". */
  async addClusters(names: readonly string[], state: string): Promise<void> {
    await pLimit(startedAtOnce).map(names, (name) =>
      this.#begin('migrateCluster', `cluster/${name}`, {
        QuorumshiftFleet: 'prod',
        QuorumshiftCluster: name,
        QuorumshiftState: state,
      }),
    );
  }

  /** `kv/n1`. */
  async addReplicas(names: readonly string[]): Promise<void> {
    await pLimit(startedAtOnce).map(names, (name) =>
      this.#begin('migrateReplica', `replica/${name}`, {
        QuorumshiftCluster: name.split('/')[0] ?? '',
        QuorumshiftPhase: 'copy',
        QuorumshiftState: 'running',
      }),
    );
  }

  /** Its rollout ends, and another one is in this state. */
  async replaceCluster(name: string, state: string): Promise<void> {
    await this.#client.workflow.getHandle(`cluster/${name}`).terminate('replaced');
    await this.addClusters([name], state);
  }

  async close(): Promise<void> {
    await this.#client.connection.close();
    await this.server.kill();
  }

  async #begin(
    type: string,
    workflowId: string,
    attributes: Partial<Record<SearchAttributeName, string>>,
  ): Promise<void> {
    await this.#client.workflow.start(type, {
      workflowId,
      taskQueue: 'nobody',
      memo: { rolloutId: 'prod-2026-12', migrationId: 'm1' },
      typedSearchAttributes: Object.entries(attributes).map(([name, value]) => ({
        key: defineSearchAttributeKey(name, 'KEYWORD'),
        value,
      })),
    });
  }
}
