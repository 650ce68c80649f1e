/** A control store in a directory of its own. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, describe } from 'vitest';

import { parseInventory, parsePolicy } from '../../control/inventory/inventory-file.ts';
import { PostgresConnection } from '../../control/postgres/postgres-connection.ts';
import { clusterRollouts } from '../../control/rollouts/rollout-input.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import type { StoreLocation } from '../../control/store/store-messages.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { PostgresConfig } from '../../schemas/control-config.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { PostgresServer } from '../setup/postgres-server.ts';
import type { ClusterCheck } from '../../control/health/health-table.ts';

export const families = defaultFamilies();

export type WithStore = (
  work: (store: ControlStore, controlDir: string) => Promise<void>,
) => Promise<void>;

/** Of the stores in PostgreSQL, by their directories. */
const databases = new Map<string, PostgresConfig>();

function storesIn(create: () => Promise<PostgresConfig | null>): WithStore {
  return async (work) => {
    const root = await mkdtemp(join(tmpdir(), 'quorumshift-control-'));
    const controlDir = join(root, 'control');
    const postgres = await create();
    if (postgres !== null) databases.set(controlDir, postgres);
    const store = await openAgain(controlDir);
    try {
      await work(store, controlDir);
    } finally {
      await store.close();
      await rm(root, { recursive: true, force: true });
    }
  };
}

/** In SQLite. */
export const withStore = storesIn(async () => null);

/** Starts a server for the calling file or suite, which has a new database for each store. */
export function postgresStores(): { withStore: WithStore; server: () => Promise<PostgresServer> } {
  let started: Promise<PostgresServer> | undefined;
  let count = 0;
  const server = () => (started ??= PostgresServer.start());
  afterAll(async () => (await started)?.close());
  const create = async () => ({ url: await (await server()).createDatabase(`s${(count += 1)}`) });
  return { withStore: storesIn(create), server };
}

/** The same tests on SQLite and on PostgreSQL. @param skipsPostgres `missing('postgres')` */
export function onBothDatabases(skipsPostgres: boolean, tests: (stores: WithStore) => void): void {
  describe('in SQLite', () => {
    tests(withStore);
  });
  describe.skipIf(skipsPostgres)('in PostgreSQL', () => {
    tests(postgresStores().withStore);
  });
}

export function locationOf(controlDir: string): StoreLocation {
  return { controlDir, postgres: databases.get(controlDir) };
}

/** As another process does. */
export function openAgain(controlDir: string): Promise<ControlStore> {
  return openControlStore(locationOf(controlDir));
}

/** Runs SQL as the owner of the database does. */
export function alter(controlDir: string, sql: string): void {
  const postgres = databases.get(controlDir);
  const database =
    postgres === undefined
      ? connect(join(controlDir, 'control.db'), (db) => db)
      : new PostgresConnection(postgres);
  try {
    if (database instanceof PostgresConnection) database.withRetries(() => database.query(sql));
    else database.exec(sql);
  } finally {
    database.close();
  }
}

/** The same, without the rules that protect the audit log. */
export function tamper(controlDir: string, sql: string): void {
  const drop = databases.has(controlDir)
    ? 'DROP TRIGGER audit_stays ON audit'
    : 'DROP TRIGGER audit_stays; DROP TRIGGER audit_is_kept';
  alter(controlDir, `${drop}; ${sql}`);
}

export function auditFact(id: string) {
  return { id, by: 'test', action: 'start', subject: 'cluster/kv', reason: '', digests: [] };
}

/** Of `count` clusters, five members each on five machines. */
export function manyRollouts(count: number): ClusterRollout[] {
  const clusters = Array.from({ length: count }, (_, i) => {
    const members = [1, 2, 3, 4, 5].map((n) => [
      `n${n}`,
      { host: `m${(i + n) % 7}`, source: `local:///data/c${i}/n${n}` },
    ]);
    return [`c${i}`, { members: Object.fromEntries(members) as unknown }];
  });
  const text = JSON.stringify({ version: 1, clusters: Object.fromEntries(clusters) as unknown });
  return clusterRollouts(families, {
    inventory: parseInventory(families, text, 'inventory.yaml'),
    policy: parsePolicy(families, 'target: "sqlite:///new/{cluster}/{member}"', 'policy.yaml'),
    name: { rolloutId: 'r1', requestedBy: 'test' },
  });
}

/** A check that has found the cluster healthy. */
export function clusterCheck(cluster: string, atMs: number, bytes: number): ClusterCheck {
  const usage = {
    atMs,
    bytes,
    families: ['wal'],
    reclaimableBytes: 0,
    diskPercent: 1,
    diskHost: 'm1',
  };
  const times = { checkedMs: atMs, dueMs: atMs + 86_400_000, firstMs: atMs, sampledMs: atMs };
  return {
    cluster,
    health: 'healthy',
    problems: [],
    usage,
    expiresMs: null,
    subject: '',
    ...times,
  };
}
