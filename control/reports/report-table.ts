/** The reports of the runs that have ended (OPS-27). */
import type { FinalReport, ReportSummary, ReportTotals } from '../../schemas/http/report.ts';
import { noFleet, RolloutTable, type ClusterResult } from '../rollouts/rollout-table.ts';
import type { RunName } from '../runs/kept-run-table.ts';
import { text } from '../store/control-tables.ts';
import { placeholders, type Row, type StoreDatabase } from '../store/store-database.ts';
import { OriginTable, type Unbegun } from './origin-table.ts';

/**
 * How many reports are kept for each fleet, cluster and replica: more than a year of weekly runs.
 */
export const keptReports = 60;

const newestFirst = 'ORDER BY ended_at DESC, run_id DESC';

export class ReportTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /**
   * Durably stores the report. An abandoned run may end again, and its later report counts.
   * @param unbegun set for a run that never began. Such a run is only noted, so that a long freeze
   *   displaces no real report
   */
  put({ members, ...given }: FinalReport, unbegun?: Unbegun): void {
    const { subject, id, endedMs, reason, parent = null } = given;
    if (unbegun !== undefined)
      return new OriginTable(this.#tables).noteScheduled({ ...unbegun, id, skipReason: reason });
    const rollouts = new RolloutTable(this.#tables);
    const [kind, name = ''] = (parent ?? subject).split('/');
    return this.#tables.change(() => {
      const schedule = kind === 'fleet' ? rollouts.schedule({ fleet: name, rolloutId: id }) : null;
      const summary = { ...given, ...(schedule !== null && { schedule }) };
      // A fleet records the results of its own clusters.
      if (kind === 'cluster') {
        const outcome = given.outcome as ClusterResult['outcome'];
        rollouts.record({ fleet: noFleet, rolloutId: id, cluster: name, outcome, reason });
      }
      this.#tables.run(
        `INSERT INTO run_report(subject, run_id, ended_at, summary, members, parent)
           VALUES (?, ?, ?, ?, ?, ?)
           ON CONFLICT (subject, run_id) DO UPDATE
           SET ended_at = excluded.ended_at, summary = excluded.summary, members = excluded.members,
             parent = excluded.parent
           WHERE run_report.ended_at <= excluded.ended_at`,
        subject,
        id,
        endedMs,
        JSON.stringify(summary),
        JSON.stringify(members),
        parent,
      );
      this.#tables.run(
        `DELETE FROM run_report WHERE subject = ? AND run_id NOT IN
           (SELECT run_id FROM run_report WHERE subject = ? ${newestFirst} LIMIT ${keptReports})`,
        subject,
        subject,
      );
    });
  }

  /** Reads a report. Without an id, it returns the subject's newest report. */
  get({ subject, id }: { subject: string; id: string | null }): FinalReport | null {
    const row =
      id === null
        ? this.#tables.one(
            `SELECT * FROM run_report WHERE subject = ? ${newestFirst} LIMIT 1`,
            subject,
          )
        : this.#tables.one(
            'SELECT * FROM run_report WHERE subject = ? AND run_id = ?',
            subject,
            id,
          );
    return row && reportOf(row);
  }

  /**
   * Reads all reports with this id. A fleet's rollout shares its id with the rollouts of its
   * clusters.
   */
  withId(id: string): FinalReport[] {
    return this.#tables.all('SELECT * FROM run_report WHERE run_id = ?', id).map(reportOf);
  }

  summary({ subject, id }: RunName): ReportSummary | null {
    const sql = 'SELECT summary FROM run_report WHERE subject = ? AND run_id = ?';
    const row = this.#tables.one(sql, subject, id);
    return row && summaryOf(row);
  }

  /** Returns the totals of each subject that has a report with this id. */
  totalsOf({
    subjects,
    id,
  }: {
    subjects: readonly string[];
    id: string;
  }): Map<string, ReportTotals> {
    if (subjects.length === 0) return new Map();
    const sql = `SELECT summary FROM run_report
      WHERE run_id = ? AND subject IN (${placeholders(subjects)})`;
    const found = this.#tables.all(sql, id, ...subjects).map(summaryOf);
    return new Map(found.map(({ subject, totals }) => [subject, totals]));
  }

  /** Lists the summaries of all runs that are not part of another run, newest first. */
  recent({ limit }: { readonly limit: number }): ReportSummary[] {
    const sql = `SELECT summary FROM run_report WHERE parent IS NULL ${newestFirst} LIMIT ?`;
    return this.#tables.all(sql, limit).map(summaryOf);
  }

  /** Lists the subject's summaries, newest first. */
  summaries(subject: string): ReportSummary[] {
    const sql = `SELECT summary FROM run_report WHERE subject = ? ${newestFirst}`;
    return this.#tables.all(sql, subject).map(summaryOf);
  }
}

export function summaryOf(row: Row): ReportSummary {
  const summary = JSON.parse(text(row, 'summary')) as ReportSummary;
  const schedule = summary.schedule ?? scheduleIn(summary.startedBy);
  return { ...summary, ...(schedule !== undefined && { schedule }) };
}

/** Before 0.17.0, only the author of a run's start named its schedule. */
function scheduleIn(startedBy: string | null): string | undefined {
  return /^schedule (\S+)$/.exec(startedBy ?? '')?.[1];
}

function reportOf(row: Row): FinalReport {
  return { ...summaryOf(row), members: JSON.parse(text(row, 'members')) as FinalReport['members'] };
}
