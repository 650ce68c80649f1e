/**
 * Records which rollouts of fleets have begun, and how their clusters ended. Outlives workflows.
 */
import { fail } from '../../core/errors.ts';
import { count, text, textOrNull } from '../store/control-tables.ts';
import { placeholders, type StoreDatabase } from '../store/store-database.ts';

export interface FleetRollout {
  readonly fleet: string;
  readonly rolloutId: string;
}

/** The fleet in the result of a cluster's own rollout. */
export const noFleet = '';

/** How a cluster of a fleet's rollout has ended. */
export interface ClusterResult {
  readonly cluster: string;
  readonly outcome: 'finalized' | 'rolled-back' | 'partly' | 'abandoned' | 'skipped';
  readonly reason: string | null;
  /** The space that the cluster has freed, as its rollout reported it. */
  readonly freedBytes?: number;
}

export class RolloutTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /**
   * Durably records that the rollout has begun, and returns `fresh` the first time.
   * @throws `rollout.conflict` when the id was used with another pinned configuration
   */
  open({
    fleet,
    rolloutId,
    snapshot,
    dueMs,
    schedule,
  }: FleetRollout & {
    readonly snapshot: string;
    readonly dueMs?: number | undefined;
    readonly schedule?: string;
  }): {
    readonly fresh: boolean;
    /** When the rollout first began, or was due. */
    readonly startedMs: number;
  } {
    const opened = this.#tables.change(() => {
      const row = this.#tables.one(
        'SELECT snapshot, started_at FROM rollout WHERE fleet = ? AND rollout_id = ?',
        fleet,
        rolloutId,
      );
      if (row === null) {
        const startedMs = dueMs ?? Date.now();
        this.#tables.run(
          'INSERT INTO rollout(fleet, rollout_id, snapshot, started_at, schedule) VALUES (?, ?, ?, ?, ?)',
          fleet,
          rolloutId,
          snapshot,
          startedMs,
          schedule ?? null,
        );
        return { fresh: true, startedMs };
      }
      if (text(row, 'snapshot') !== snapshot) {
        const actual = 'it was started with a different pinned configuration';
        throw fail('rollout.conflict', { rollout: rolloutId, actual });
      }
      return { fresh: false, startedMs: count(row, 'started_at') };
    });
    this.#tables.syncLog();
    return opened;
  }

  /** The fleets that have begun a rollout with this id which includes the cluster. */
  fleetsOf({
    cluster,
    rolloutId,
  }: {
    readonly cluster: string;
    readonly rolloutId: string;
  }): string[] {
    const sql = `SELECT fleet FROM rollout JOIN snapshot_cluster ON digest = rollout.snapshot
      WHERE rollout_id = ? AND snapshot_cluster.cluster = ?`;
    return this.#tables.all(sql, rolloutId, cluster).map((row) => text(row, 'fleet'));
  }

  /**
   * The digest of the pinned configuration that the rollout has begun with; null if the rollout has
   * not begun.
   */
  pinned({ fleet, rolloutId }: FleetRollout): string | null {
    const sql = 'SELECT snapshot FROM rollout WHERE fleet = ? AND rollout_id = ?';
    const row = this.#tables.one(sql, fleet, rolloutId);
    return row === null ? null : text(row, 'snapshot');
  }

  /**
   * Returns the schedule that has started the rollout. Null if no schedule has, or if the rollout
   * was started before 0.17.0.
   */
  schedule({ fleet, rolloutId }: FleetRollout): string | null {
    const sql = 'SELECT schedule FROM rollout WHERE fleet = ? AND rollout_id = ?';
    return textOrNull(this.#tables.one(sql, fleet, rolloutId) ?? {}, 'schedule');
  }

  /** Durably stores a cluster's result. A later result of the same cluster replaces it. */
  record({
    fleet,
    rolloutId,
    cluster,
    outcome,
    reason,
    freedBytes,
  }: FleetRollout & ClusterResult): void {
    this.#tables.run(
      `INSERT INTO cluster_result(fleet, rollout_id, cluster, outcome, reason, at, freed)
         VALUES (?, ?, ?, ?, ?, ?, ?)
         ON CONFLICT (fleet, rollout_id, cluster)
         DO UPDATE SET outcome = excluded.outcome, reason = excluded.reason, at = excluded.at,
           freed = excluded.freed`,
      fleet,
      rolloutId,
      cluster,
      outcome,
      reason,
      Date.now(),
      freedBytes === undefined ? null : Math.round(freedBytes),
    );
  }

  /** Returns the results that the rollout has recorded for any of `clusters`. */
  results({
    fleet,
    rolloutId,
    clusters,
  }: FleetRollout & { readonly clusters: readonly string[] }): ClusterResult[] {
    if (clusters.length === 0) return [];
    const rows = this.#tables.all(
      `SELECT cluster, outcome, reason, freed FROM cluster_result
         WHERE fleet = ? AND rollout_id = ? AND cluster IN (${placeholders(clusters)})`,
      fleet,
      rolloutId,
      ...clusters,
    );
    return rows.map((row) => ({
      cluster: text(row, 'cluster'),
      outcome: text(row, 'outcome') as ClusterResult['outcome'],
      reason: textOrNull(row, 'reason'),
      ...(row['freed'] !== null && { freedBytes: count(row, 'freed') }),
    }));
  }
}
