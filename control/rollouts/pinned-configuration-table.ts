/**
 * Pinned configurations, which fleet rollouts follow. Each is immutable, and stored under the
 * BLAKE3 of its canonical JSON. There is one row per cluster, so that a page or a single cluster
 * can be read without the rest.
 */

import { assert, fail } from '../../core/errors.ts';
import { contractVersion } from '../../core/ids.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { rolloutPolicySchema, type RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { Blake3Hasher } from '../../storage/bulk/native-packages.ts';
import { count, text } from '../store/control-tables.ts';
import { insertRows, type Row, type StoreDatabase } from '../store/store-database.ts';
import type { FleetPage } from './fleet-page.ts';

/** More clusters in one page make a message of more than 10 kB. */
const mostClusters = 1000;

export interface SnapshotInfo {
  readonly digest: string;
  readonly rolloutId: string;
  readonly requestedBy: string;
  readonly policy: RolloutPolicy;
  readonly clusters: number;
  /** When it was first stored: ISO 8601, UTC. */
  readonly at: string;
}

export class PinnedConfigurationTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /**
   * Stores the rollouts of one fleet (one policy, one rollout id), durably; once for each content.
   * @returns its digest
   */
  put(rollouts: readonly ClusterRollout[]): string {
    const { digest, policy, rolloutId, requestedBy, clusters } = pinnedOf(rollouts);
    this.#tables.change(() => {
      const head = `INSERT INTO snapshot(digest, policy, rollout_id, requested_by, clusters, at)
        VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING`;
      const at = new Date().toISOString();
      const values = [digest, JSON.stringify(policy), rolloutId, requestedBy, clusters.length, at];
      if (this.#tables.run(head, ...values) === 0) return;
      const rows = clusters.map(({ cluster, members }, position) => ({
        digest,
        position,
        cluster,
        hosts: JSON.stringify([...new Set(members.map(({ host }) => host))]),
        members: JSON.stringify(members),
      }));
      insertRows(this.#tables, 'snapshot_cluster', rows);
    });
    // Another process may have stored it just now.
    this.#tables.syncLog();
    return digest;
  }

  /** @throws `snapshot.unknown` */
  info(digest: string): SnapshotInfo {
    const row = this.#tables.one('SELECT * FROM snapshot WHERE digest = ?', digest);
    if (row === null) throw this.#unknown(digest, 'the store does not have it');
    return {
      digest,
      rolloutId: text(row, 'rollout_id'),
      requestedBy: text(row, 'requested_by'),
      policy: rolloutPolicySchema.parse(JSON.parse(text(row, 'policy'))),
      clusters: count(row, 'clusters'),
      at: text(row, 'at'),
    };
  }

  /**
   * Clusters `[from, from + limit)` of the fleet's order. @throws `snapshot.unknown`
   */
  page(request: {
    readonly snapshot: string;
    readonly from: number;
    readonly limit: number;
  }): FleetPage {
    const { snapshot, from, limit } = request;
    assert(limit >= 1 && limit <= mostClusters, `a page has 1 to ${mostClusters} clusters`);
    const head = this.#tables.one('SELECT clusters FROM snapshot WHERE digest = ?', snapshot);
    if (head === null) throw this.#unknown(snapshot, 'the store does not have it');
    const total = count(head, 'clusters');
    const rows = this.#tables.all(
      `SELECT cluster, hosts FROM snapshot_cluster
         WHERE digest = ? AND position >= ? ORDER BY position LIMIT ?`,
      snapshot,
      from,
      limit,
    );
    const next = from + rows.length;
    const clusters = rows.map((row) => ({ cluster: text(row, 'cluster'), hosts: hostsOf(row) }));
    return { clusters, next: next < total ? next : null, total };
  }

  /** The first clusters of the fleet's order with their members; none of an unknown digest. */
  first(request: {
    readonly snapshot: string;
    readonly limit: number;
  }): Pick<ClusterRollout, 'cluster' | 'members'>[] {
    const rows = this.#tables.all(
      'SELECT cluster, members FROM snapshot_cluster WHERE digest = ? ORDER BY position LIMIT ?',
      request.snapshot,
      request.limit,
    );
    return rows.map((row) => ({
      cluster: text(row, 'cluster'),
      members: JSON.parse(text(row, 'members')) as ClusterRollout['members'],
    }));
  }

  /** One cluster's rollout. @throws `snapshot.unknown` */
  cluster(request: { readonly snapshot: string; readonly cluster: string }): ClusterRollout {
    const { snapshot, cluster } = request;
    const { rolloutId, requestedBy, policy } = this.info(snapshot);
    const row = this.#tables.one(
      'SELECT members FROM snapshot_cluster WHERE digest = ? AND cluster = ?',
      snapshot,
      cluster,
    );
    if (row === null) throw this.#unknown(snapshot, `it has no cluster "${cluster}"`);
    const members: unknown = JSON.parse(text(row, 'members'));
    return clusterRolloutSchema.parse({
      contractVersion,
      rolloutId,
      cluster,
      members,
      policy,
      requestedBy,
    });
  }

  /** Whether any pinned configuration has the cluster. */
  hasCluster(cluster: string): boolean {
    const sql = 'SELECT 1 FROM snapshot_cluster WHERE cluster = ? LIMIT 1';
    return this.#tables.one(sql, cluster) !== null;
  }

  #unknown(digest: string, actual: string) {
    return fail('snapshot.unknown', { digest, store: this.#tables.file, actual });
  }
}

/** What is stored of a fleet's rollouts, with its digest. */
export function pinnedOf(rollouts: readonly ClusterRollout[]) {
  const [first] = rollouts;
  assert(first !== undefined, 'a snapshot has at least one cluster');
  const { policy, rolloutId, requestedBy } = first;
  const clusters = rollouts.map(({ cluster, members }) => ({ cluster, members }));
  const content = canonicalJson({ policy, rolloutId, requestedBy, clusters });
  const digest = new Blake3Hasher().update(Buffer.from(content)).digest('hex');
  return { digest, policy, rolloutId, requestedBy, clusters };
}

function hostsOf(row: Row): string[] {
  return JSON.parse(text(row, 'hosts')) as string[];
}
