/**
 * Copies of Temporal's schedules, from which the store worker recreates those that are lost, and
 * the declarations of the clients that created them.
 */
import type { Signed } from '../../core/signed-orders.ts';
import type { Selection } from '../rollouts/rollout-input.ts';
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

/** Unlike a copy, it is written by no worker, so a client may sign it again (OPS-11). */
export interface DeclaredSchedule extends Signed {
  readonly fleet: string;
  readonly snapshot: string;
  readonly selection: Selection;
  readonly followInventory: boolean;
  /** Its clusters are those of an inventory file instead of the stored inventory. */
  readonly isFromFile: boolean;
  /** An apply has declared it, so a later one may delete it (OPS-26). */
  readonly isApplied?: true;
}

/** Declarations are rows without a namespace, which no store worker takes for its copies. */
const declarations = '';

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

  /** Null removes the declaration. */
  declare(name: string, declared: DeclaredSchedule | null): void {
    if (declared === null) this.remove({ namespace: declarations, name });
    else this.put({ namespace: declarations, name, definition: JSON.stringify(declared) });
    this.#tables.syncLog();
  }

  declared(name: string): DeclaredSchedule | null {
    const sql = 'SELECT definition FROM schedule WHERE namespace = ? AND name = ?';
    const row = this.#tables.one(sql, declarations, name);
    return row === null ? null : (JSON.parse(text(row, 'definition')) as DeclaredSchedule);
  }

  /** The names of the schedules that follow the inventory. */
  following(): string[] {
    return this.#namesWith('followInventory');
  }

  applied(): string[] {
    return this.#namesWith('isApplied');
  }

  #namesWith(flag: 'followInventory' | 'isApplied'): string[] {
    return this.list(declarations).flatMap(({ name, definition }) =>
      (JSON.parse(definition) as DeclaredSchedule)[flag] ? name : [],
    );
  }

  /** Removes a declaration, unless a new schedule of that name has replaced it. */
  forget(name: string, declared: DeclaredSchedule): void {
    const sql = 'DELETE FROM schedule WHERE namespace = ? AND name = ? AND definition = ?';
    this.#tables.run(sql, declarations, name, JSON.stringify(declared));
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
