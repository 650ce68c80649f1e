/**
 * Stores the facts about a run's origin that its workflow does not know: who has triggered a
 * schedule, why a person has started a run, and which runs of a schedule never began (OPS-27).
 */
import type { RunName } from '../runs/kept-run-table.ts';
import { count, text, textOrNull } from '../store/control-tables.ts';
import type { Row, StoreDatabase } from '../store/store-database.ts';

/** A run of a schedule that was triggered, or has not begun its rollout. */
export interface ScheduleRunNote {
  readonly schedule: string;
  readonly id: string;
  readonly fleet: string;
  readonly triggeredBy: string | null;
  /** The reason that was given with the trigger. */
  readonly reason: string | null;
  /** Why the run was skipped. Null unless the run will never begin. */
  readonly skipReason: string | null;
  /** What the run's own workflow has decided. Temporal counts the runs that it skips itself. */
  readonly state: 'missed' | 'skipped' | 'dropped' | null;
  readonly atMs: number;
}

export type Unbegun = Pick<ScheduleRunNote, 'schedule' | 'fleet' | 'state'>;

type Named = Pick<ScheduleRunNote, 'schedule' | 'id'>;

export class OriginTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /**
   * Durably adds the given fields to a run's note. The trigger and the run each know some fields,
   * and may write in either order.
   */
  noteScheduled(note: Named & Pick<ScheduleRunNote, 'fleet'> & Partial<ScheduleRunNote>): void {
    const { triggeredBy = null, reason = null, skipReason = null, state = null } = note;
    const kept = ['triggered_by', 'reason', 'skip_reason', 'state'];
    this.#tables.run(
      `INSERT INTO schedule_run(schedule, run_id, fleet, at, ${kept.join(', ')})
         VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (schedule, run_id) DO UPDATE
         SET ${kept.map((name) => `${name} = coalesce(schedule_run.${name}, excluded.${name})`).join(', ')}`,
      note.schedule,
      note.id,
      note.fleet,
      this.#tables.now(),
      triggeredBy,
      reason && storable(reason),
      skipReason && storable(skipReason),
      state,
    );
  }

  scheduled({ schedule, id }: Named): ScheduleRunNote | null {
    return this.#newest('schedule = ? AND run_id = ?', schedule, id);
  }

  /** The newest of a fleet's runs without a rollout, or the one with this id. */
  unbegun({ fleet, id }: { fleet: string; id: string | null }): ScheduleRunNote | null {
    const condition = `fleet = ? AND NOT EXISTS (SELECT 1 FROM rollout
      WHERE rollout.fleet = schedule_run.fleet AND rollout_id = run_id)`;
    return id === null
      ? this.#newest(condition, fleet)
      : this.#newest(`${condition} AND run_id = ?`, fleet, id);
  }

  /** By schedule, how many runs have skipped themselves, as they do during a freeze. */
  skips(): Map<string, number> {
    const sql = `SELECT schedule, count(*) AS runs FROM schedule_run
      WHERE state = 'skipped' GROUP BY schedule`;
    return new Map(this.#tables.all(sql).map((row) => [text(row, 'schedule'), count(row, 'runs')]));
  }

  #newest(condition: string, ...values: readonly string[]): ScheduleRunNote | null {
    const sql = `SELECT * FROM schedule_run WHERE ${condition} ORDER BY at DESC, run_id DESC LIMIT 1`;
    const row = this.#tables.one(sql, ...values);
    return row && noteOf(row);
  }

  /** Durably stores the reason. The reason of the first start is kept. */
  noteReason({ subject, id, reason }: RunName & { readonly reason: string }): void {
    const sql = 'INSERT INTO start_reason VALUES (?, ?, ?) ON CONFLICT DO NOTHING';
    this.#tables.run(sql, subject, id, storable(reason));
  }

  reason({ subject, id }: RunName): string | null {
    const sql = 'SELECT reason FROM start_reason WHERE subject = ? AND run_id = ?';
    const row = this.#tables.one(sql, subject, id);
    return row && text(row, 'reason');
  }
}

/** PostgreSQL refuses a NUL, and SQLite would end the text there. */
function storable(reason: string): string {
  return reason.replaceAll('\0', '\u{fffd}');
}

function noteOf(row: Row): ScheduleRunNote {
  return {
    schedule: text(row, 'schedule'),
    id: text(row, 'run_id'),
    fleet: text(row, 'fleet'),
    triggeredBy: textOrNull(row, 'triggered_by'),
    reason: textOrNull(row, 'reason'),
    skipReason: textOrNull(row, 'skip_reason'),
    state: textOrNull(row, 'state') as ScheduleRunNote['state'],
    atMs: count(row, 'at'),
  };
}
