/** The last check of each cluster and schedule, and a bounded history of each cluster's size. */
import { fleetWorkflowId } from '../../core/ids.ts';
import type {
  ClusterHealth,
  ClusterHistory,
  StoredResult,
  StoredRun,
} from '../../schemas/http/cluster-health.ts';
import { ReportTable, summaryOf } from '../reports/report-table.ts';
import { noFleet } from '../rollouts/rollout-table.ts';
import { count, countOrNull, text, textOrNull } from '../store/control-tables.ts';
import type { Row, StoreDatabase } from '../store/store-database.ts';

export interface ClusterCheck extends Pick<
  ClusterHealth,
  'cluster' | 'health' | 'problems' | 'usage' | 'expiresMs'
> {
  readonly checkedMs: number;
  /** When the next check is due, unless something changes. */
  readonly dueMs: number;
  /**
   * When the cluster was first checked. Runs before the first check are not held against the
   * cluster.
   */
  readonly firstMs: number;
  readonly sampledMs: number;
  /** A digest of the members and schedules that were checked. */
  readonly subject: string;
  /** Whether Temporal listed a failed run of the cluster. */
  readonly isListed?: boolean;
  /**
   * The keys of the cluster's problems, or none if only a run has notified of them. Absent before
   * 0.11.0.
   */
  readonly notified?: readonly string[];
}

export interface ScheduleCheck {
  readonly schedule: string;
  readonly clusters: readonly string[];
  /** When the schedule runs next. Null if it is paused or over. */
  readonly nextMs: number | null;
  readonly lastMs: number | null;
  readonly skipped: number;
  readonly problem: string | null;
  /** Present while an operator has paused the schedule. A short pause is not reported. */
  readonly pause?: {
    readonly text: string;
    readonly sinceMs: number;
    readonly isReported: boolean;
  };
  readonly checkedMs: number;
}

/** How many sizes are kept for a cluster: more than a year of daily checks and weekly runs. */
export const keptSizes = 500;

const shownResults = 60;
const shownRuns = 20;

const results = `SELECT c.*, p.summary,
  CASE WHEN s.policy LIKE '%"compact":true%' THEN 1 ELSE 0 END AS compact
  FROM cluster_result c LEFT JOIN rollout r ON r.fleet = c.fleet AND r.rollout_id = c.rollout_id
  LEFT JOIN snapshot s ON s.digest = r.snapshot
  LEFT JOIN run_report p ON p.subject = 'cluster/' || c.cluster AND p.run_id = c.rollout_id
    AND (p.parent IS NULL OR p.parent = 'fleet/' || c.fleet)`;

/** Before 0.17.0, only the author of a rollout's start named its schedule. */
const isOfSchedule = `r.schedule = ? OR r.schedule IS NULL AND r.rollout_id LIKE 's________T______Z'
  AND EXISTS (SELECT 1 FROM audit a WHERE a.subject = 'fleet/' || r.fleet AND a.action = 'start'
    AND a.by = ? AND a.id LIKE a.subject || '/' || r.rollout_id || '/%')`;

export class HealthTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /** The store's own health: whether it would take a change. */
  isWritable(): boolean {
    return this.#tables.isWritable?.() ?? true;
  }

  /** Stores a cluster's check. The size enters the history if it was measured at `sampledMs`. */
  putCluster(check: ClusterCheck): void {
    const { cluster, usage, sampledMs } = check;
    this.#tables.change(() => {
      this.#put('cluster', cluster, check);
      if (usage?.atMs !== sampledMs) return;
      const values = [cluster, sampledMs, usage.bytes, usage.reclaimableBytes];
      this.#tables.run(
        'INSERT INTO cluster_size VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING',
        ...values,
      );
      this.#tables.run(
        `DELETE FROM cluster_size WHERE cluster = ? AND at <= (SELECT at FROM cluster_size
           WHERE cluster = ? ORDER BY at DESC LIMIT 1 OFFSET ${keptSizes})`,
        cluster,
        cluster,
      );
    });
  }

  putSchedule(check: ScheduleCheck): void {
    this.#put('schedule', check.schedule, check);
  }

  forget(kind: 'cluster' | 'schedule', name: string): void {
    this.#tables.change(() => {
      this.#tables.run('DELETE FROM last_check WHERE kind = ? AND name = ?', kind, name);
      if (kind === 'cluster') this.#tables.run('DELETE FROM cluster_size WHERE cluster = ?', name);
    });
  }

  clusters(): ClusterCheck[] {
    return this.#all('cluster') as ClusterCheck[];
  }

  schedules(): ScheduleCheck[] {
    return this.#all('schedule') as ScheduleCheck[];
  }

  /** Reads each cluster's last result, and the time of its last success. */
  lastResults(): Map<string, Pick<ClusterHealth, 'lastResult' | 'lastSuccessMs'>> {
    const rows = this.#tables.all(
      `SELECT found.*, newest.success FROM (
         SELECT cluster, max(at) AS at, max(CASE WHEN outcome = 'finalized' THEN at END) AS success
           FROM cluster_result GROUP BY cluster
       ) newest CROSS JOIN (${results}) found
       WHERE found.cluster = newest.cluster AND found.at = newest.at`,
    );
    return new Map(
      rows.map((row) => [
        text(row, 'cluster'),
        { lastResult: resultOf(row), lastSuccessMs: countOrNull(row, 'success') },
      ]),
    );
  }

  /**
   * Returns, for each checked cluster, the failure in the audit log that no decision has followed
   * yet.
   */
  openFailures(): Map<string, { atMs: number; reason: string }> {
    const rows = this.#tables.all(
      `SELECT c.name, a.at, a.reason FROM last_check c CROSS JOIN audit a
         WHERE c.kind = 'cluster' AND a.action = 'stop' AND a.seq = (
           SELECT seq FROM audit WHERE subject = 'cluster/' || c.name
             AND action IN ('stop', 'start', 'resume', 'skip', 'rollback', 'end')
             ORDER BY seq DESC LIMIT 1)`,
    );
    return new Map(
      rows.map((row) => [
        text(row, 'name'),
        { atMs: Date.parse(text(row, 'at')), reason: text(row, 'reason') },
      ]),
    );
  }

  history(cluster: string): ClusterHistory {
    const sizes = this.#tables.all(
      'SELECT * FROM cluster_size WHERE cluster = ? ORDER BY at',
      cluster,
    );
    const newest = `${results} WHERE c.cluster = ? ORDER BY c.at DESC LIMIT ${shownResults}`;
    return {
      sizes: sizes.map((row) => ({
        atMs: count(row, 'at'),
        bytes: count(row, 'bytes'),
        reclaimableBytes: countOrNull(row, 'reclaimable'),
      })),
      results: this.#tables.all(newest, cluster).map(resultOf),
    };
  }

  /** The rollouts that the schedule has started, the newest first. */
  scheduledRuns(schedule: string): StoredRun[] {
    const rows = this.#tables.all(
      `SELECT fleet, r.rollout_id, started_at, clusters
         FROM rollout r JOIN snapshot s ON s.digest = r.snapshot
         WHERE ${isOfSchedule} ORDER BY started_at DESC LIMIT ${shownRuns}`,
      schedule,
      `schedule ${schedule}`,
    );
    const reports = new ReportTable(this.#tables);
    return rows.map((row) => {
      const [rolloutId, startedMs] = [text(row, 'rollout_id'), count(row, 'started_at')];
      const fleet = text(row, 'fleet');
      const ended = this.#tables.all(
        `SELECT outcome, count(*) AS clusters, CAST(sum(freed) AS BIGINT) AS freed
         FROM cluster_result WHERE fleet = ? AND rollout_id = ?
         GROUP BY outcome ORDER BY outcome`,
        fleet,
        rolloutId,
      );
      const freed = ended.flatMap((one) => countOrNull(one, 'freed') ?? []);
      const { outcome = null, totals } =
        reports.summary({ subject: fleetWorkflowId(fleet), id: rolloutId }) ?? {};
      const recorded = freed.length === 0 ? null : freed.reduce((a, b) => a + b);
      return {
        fleet,
        rolloutId,
        outcome,
        ...(totals && { totals }),
        longestDowntimeMs: totals?.longestDowntimeMs ?? null,
        startedMs,
        clusters: count(row, 'clusters'),
        outcomes: ended.map((one) => ({
          outcome: text(one, 'outcome'),
          clusters: count(one, 'clusters'),
        })),
        freedBytes: recorded ?? totals?.freedBytes ?? null,
      };
    });
  }

  #put(kind: string, name: string, content: object): void {
    const sql = `INSERT INTO last_check VALUES (?, ?, ?)
      ON CONFLICT (kind, name) DO UPDATE SET content = excluded.content`;
    this.#tables.run(sql, kind, name, JSON.stringify(content));
  }

  #all(kind: string): unknown[] {
    const rows = this.#tables.all('SELECT content FROM last_check WHERE kind = ?', kind);
    return rows.map((row): unknown => JSON.parse(text(row, 'content')));
  }
}

function resultOf(row: Row): StoredResult {
  const { totals, isCompaction } = row['summary'] === null ? {} : summaryOf(row);
  const fleet = text(row, 'fleet');
  return {
    atMs: count(row, 'at'),
    fleet: fleet === noFleet ? null : fleet,
    rolloutId: text(row, 'rollout_id'),
    outcome: text(row, 'outcome'),
    reason: textOrNull(row, 'reason'),
    isCompaction: isCompaction ?? count(row, 'compact') === 1,
    ...(totals && { totals }),
  };
}
