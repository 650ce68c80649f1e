/**
 * Notifications to be sent. Each is stored once, and tried a limited number of times. If a process
 * dies between sending a notification and recording that, the notification is sent again. Receivers
 * recognise it by its id.
 */
import type { ReportTotals } from '../../schemas/http/report.ts';
import { ReportTable } from '../reports/report-table.ts';
import { count, text, textOrNull } from '../store/control-tables.ts';
import type { Row, StoreDatabase } from '../store/store-database.ts';

export interface StoredNotice {
  readonly id: string;
  readonly kind: string;
  readonly subject: string;
  readonly text: string;
  /** ISO 8601, UTC. */
  readonly at: string;
  /** The id of the subject's run that the notification is about. */
  readonly run?: string;
  /** Present only at the end of the run. */
  readonly outcome?: string;
  readonly totals?: ReportTotals;
}

export interface NoticeOfRun {
  readonly runId?: string;
  /** The run has ended, so its report has the outcome and the totals. */
  readonly isEnd?: boolean;
}

/**
 * How long a run's last notification waits for the report, because the run stores both
 * concurrently.
 */
const reportMs = 5_000;

/** The retry delays. After a day of failures, a notification is out of date. */
const waitsMs = [1_000, 5_000, 30_000, 120_000, 600_000, 1_800_000, 3_600_000, 21_600_000] as const;

/**
 * How long a process's claim on a notification lasts. No other process sends the notification
 * meanwhile, unless the first has died.
 */
const sendingMs = 120_000;

/** How long sent notifications are remembered for deduplication. */
const keptMs = 30 * 24 * 60 * 60 * 1000;

export class NoticeTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /** Durable when it returns; an id is stored only once. */
  put(notice: Pick<StoredNotice, 'id' | 'kind' | 'subject' | 'text'> & NoticeOfRun): void {
    const { id, kind, subject, runId = null, isEnd = false } = notice;
    const now = this.#tables.now();
    this.#tables.change(() => {
      this.#tables.run('DELETE FROM notice WHERE at < ?', now - keptMs);
      this.#tables.run(
        `INSERT INTO notice(id, at, kind, subject, text, attempts, due_at, run_id, is_end)
           VALUES (?, ?, ?, ?, ?, 0, ?, ?, ?) ON CONFLICT DO NOTHING`,
        id,
        now,
        kind,
        subject,
        notice.text,
        now,
        runId,
        isEnd ? 1 : null,
      );
    });
  }

  /** Claims the next due notification for this caller; null if there is none. */
  take(): StoredNotice | null {
    const now = this.#tables.now();
    const due = 'SELECT * FROM notice WHERE due_at <= ? ORDER BY due_at, id LIMIT 1';
    // This method is polled constantly, so it writes nothing while nothing is due.
    if (this.#tables.one(due, now) === null) return null;
    return this.#tables.change(() => {
      const row = this.#tables.one(due, now);
      if (row === null) return null;
      const ofRun = this.#runOf(row);
      const lacksReport = row['is_end'] === 1 && ofRun.run !== undefined && !ofRun.outcome;
      if (lacksReport && now - count(row, 'at') < reportMs) return null;
      this.#tables.run(
        'UPDATE notice SET attempts = attempts + 1, due_at = ? WHERE id = ?',
        now + sendingMs,
        text(row, 'id'),
      );
      return { ...noticeOf(row), ...ofRun };
    });
  }

  #runOf(row: Row): Pick<StoredNotice, 'run' | 'outcome' | 'totals'> {
    const [subject, run] = [text(row, 'subject'), textOrNull(row, 'run_id')];
    if (run === null) return {};
    if (row['is_end'] === null) return { run };
    // A schedule reports only the runs that have not begun a rollout.
    if (subject.startsWith('schedule/')) return { run, outcome: 'skipped' };
    const report = new ReportTable(this.#tables).summary({ subject, id: run });
    return { run, ...(report && { outcome: report.outcome, totals: report.totals }) };
  }

  sent(id: string): void {
    this.#tables.run('UPDATE notice SET due_at = NULL, failure = NULL WHERE id = ?', id);
  }

  /** Schedules the next attempt. @returns its delay in milliseconds, or null if it is dropped */
  failed(id: string, failure: string): number | null {
    return this.#tables.change(() => {
      const row = this.#tables.one('SELECT attempts FROM notice WHERE id = ?', id);
      const waitMs = row === null ? null : (waitsMs[count(row, 'attempts') - 1] ?? null);
      this.#tables.run(
        'UPDATE notice SET due_at = ?, failure = ? WHERE id = ?',
        waitMs === null ? null : this.#tables.now() + waitMs,
        failure.slice(0, 1000),
        id,
      );
      return waitMs;
    });
  }
}

function noticeOf(row: Row): StoredNotice {
  return {
    id: text(row, 'id'),
    kind: text(row, 'kind'),
    subject: text(row, 'subject'),
    text: text(row, 'text'),
    at: new Date(count(row, 'at')).toISOString(),
  };
}
