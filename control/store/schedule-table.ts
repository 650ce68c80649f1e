/** Copies of Temporal's schedules, from which the store worker recreates those that are lost. */
import { text } from './control-tables.ts';
import type { StoreDatabase } from './store-database.ts';

export interface KeptSchedule {
  readonly namespace: string;
  readonly name: string;
  /** The whole schedule as Temporal describes it, in JSON. */
  readonly definition: string;
  /** Whether the copy comes from a backup, so that the schedule may have been deleted since. */
  readonly isRestored: boolean;
}

export class ScheduleTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  put({ namespace, name, definition }: Omit<KeptSchedule, 'isRestored'>): void {
    this.#tables.run(
      `INSERT INTO schedule(namespace, name, definition) VALUES (?, ?, ?)
         ON CONFLICT (namespace, name)
         DO UPDATE SET definition = excluded.definition, restored_at = NULL`,
      namespace,
      name,
      definition,
    );
  }

  remove({ namespace, name }: Pick<KeptSchedule, 'namespace' | 'name'>): void {
    this.#tables.run('DELETE FROM schedule WHERE namespace = ? AND name = ?', namespace, name);
  }

  list(namespace: string): KeptSchedule[] {
    const sql = 'SELECT * FROM schedule WHERE namespace = ? ORDER BY name';
    return this.#tables.all(sql, namespace).map((row) => ({
      namespace,
      name: text(row, 'name'),
      definition: text(row, 'definition'),
      isRestored: row['restored_at'] !== null,
    }));
  }
}
