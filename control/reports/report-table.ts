/** The reports of the runs that have ended (OPS-27). */
import type { FinalReport, ReportSummary } from '../../schemas/http/report.ts';
import { text } from '../store/control-tables.ts';
import type { Row, StoreDatabase } from '../store/store-database.ts';

/** For each fleet, cluster and replica. That is more than a year of weekly runs. */
export const keptReports = 60;

const newestFirst = 'ORDER BY ended_at DESC, run_id DESC';

export class ReportTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /** Durably stores the report. An abandoned run may end again, and its later report counts. */
  put({ members, ...summary }: FinalReport): void {
    const { subject, id, endedMs } = summary;
    this.#tables.change(() => {
      this.#tables.run(
        `INSERT INTO run_report(subject, run_id, ended_at, summary, members) VALUES (?, ?, ?, ?, ?)
           ON CONFLICT (subject, run_id) DO UPDATE
           SET ended_at = excluded.ended_at, summary = excluded.summary, members = excluded.members
           WHERE run_report.ended_at <= excluded.ended_at`,
        subject,
        id,
        endedMs,
        JSON.stringify(summary),
        JSON.stringify(members),
      );
      this.#tables.run(
        `DELETE FROM run_report WHERE subject = ? AND run_id NOT IN
           (SELECT run_id FROM run_report WHERE subject = ? ${newestFirst} LIMIT ${keptReports})`,
        subject,
        subject,
      );
    });
  }

  /** Without an id, it returns the subject's newest report. */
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

  /** A fleet's rollout and those of its clusters have one id. */
  withId(id: string): FinalReport[] {
    return this.#tables.all('SELECT * FROM run_report WHERE run_id = ?', id).map(reportOf);
  }

  /** The newest comes first. */
  summaries(subject: string): ReportSummary[] {
    const sql = `SELECT summary FROM run_report WHERE subject = ? ${newestFirst}`;
    return this.#tables.all(sql, subject).map(summaryOf);
  }
}

function summaryOf(row: Row): ReportSummary {
  return JSON.parse(text(row, 'summary')) as ReportSummary;
}

function reportOf(row: Row): FinalReport {
  return { ...summaryOf(row), members: JSON.parse(text(row, 'members')) as FinalReport['members'] };
}
