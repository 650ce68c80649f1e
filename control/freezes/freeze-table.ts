/** The freezes (OPS-21). A row stays after its end, so that a repeated request changes nothing. */
import type { Freeze } from '../../core/migration/freezes.ts';
import type { Labels } from '../../core/roles.ts';
import { count, countOrNull, text, textOrNull } from '../store/control-tables.ts';
import { insertRows, type Row, type StoreDatabase } from '../store/store-database.ts';

export interface StoredFreeze extends Freeze {
  /** Both are null unless somebody has lifted it. */
  readonly liftedMs: number | null;
  readonly liftedBy: string | null;
}

/** With more names, a query reads all freezes. */
const mostNames = 200;

const isOpen = 'lifted_at IS NULL AND (until_at IS NULL OR until_at > ?)';
const isWhole = '(cluster IS NULL AND labels IS NULL)';

export class FreezeTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /**
   * Durably stores the freeze, once for each id. An apply lifts the one that it replaces later, so
   * its own freezes may share a name meanwhile.
   * @returns the standing or coming freeze that has its name, instead of which nothing was stored
   */
  put(freeze: Freeze, { isApplied = false } = {}): Freeze | null {
    const { id, name, by, reason, cluster, labels, createdMs, fromMs, untilMs } = freeze;
    const holder = this.#tables.change(() => {
      if (this.get(id) !== null) return null;
      const others = `name = ?${isApplied ? ' AND applied IS NULL' : ''}`;
      const [named = null] = name === undefined ? [] : this.#openWhere(others, name);
      const row = {
        id,
        by,
        reason,
        cluster,
        labels: labels && JSON.stringify(labels),
        created_at: createdMs,
        from_at: fromMs,
        until_at: untilMs,
        // A store that could not be converted lacks these columns, and must still take a freeze.
        ...(name !== undefined && { name, applied: isApplied ? 1 : null }),
      };
      if (named === null) insertRows(this.#tables, 'change_freeze', [row]);
      return named;
    });
    // Another process may have stored it just now.
    this.#tables.syncLog();
    return holder;
  }

  /** The standing or coming freeze of this name. */
  named(name: string): Freeze | null {
    return this.#openWhere('name = ?', name).at(-1) ?? null;
  }

  /** The standing and the coming freezes that an apply has created, oldest first. */
  applied(): Freeze[] {
    return this.#openWhere('applied = 1');
  }

  #openWhere(condition: string, ...values: readonly string[]): Freeze[] {
    const sql = `SELECT * FROM change_freeze WHERE ${isOpen} AND ${condition} ORDER BY created_at, id`;
    return this.#tables.all(sql, this.now(), ...values).map(freezeOf);
  }

  /** Durable when it returns. @returns false if the freeze is unknown, or was lifted already */
  lift({ id, by }: Pick<Freeze, 'id' | 'by'>): boolean {
    const sql = `UPDATE change_freeze SET lifted_at = ?, lifted_by = ?
      WHERE id = ? AND lifted_at IS NULL`;
    const changed = this.#tables.run(sql, this.#tables.now(), by, id);
    this.#tables.syncLog();
    return changed > 0;
  }

  get(id: string): StoredFreeze | null {
    const row = this.#tables.one('SELECT * FROM change_freeze WHERE id = ?', id);
    if (row === null) return null;
    const liftedMs = countOrNull(row, 'lifted_at');
    return { ...freezeOf(row), liftedMs, liftedBy: textOrNull(row, 'lifted_by') };
  }

  /** The store's clock, by which every freeze begins and ends. */
  now(): number {
    return this.#tables.now();
  }

  /** Counts the standing and the coming freezes of everything, or the others. */
  count({ ofEverything }: { readonly ofEverything: boolean }): number {
    const sql = `SELECT count(*) AS open FROM change_freeze
      WHERE ${isOpen} AND ${ofEverything ? '' : 'NOT'} ${isWhole}`;
    return count(this.#tables.one(sql, this.now()) ?? {}, 'open');
  }

  /**
   * The standing and the coming freezes, oldest first.
   * @param clusters allows it to omit the freezes that name another cluster
   */
  open(clusters: readonly string[] = []): Freeze[] {
    const names = clusters.length > mostNames ? [] : clusters;
    const own = `(cluster IS NULL OR cluster IN (${names.map(() => '?').join(', ')}))`;
    return this.#openWhere(names.length === 0 ? 'TRUE' : own, ...names);
  }
}

function freezeOf(row: Row): Freeze {
  const labels = textOrNull(row, 'labels');
  const name = textOrNull(row, 'name');
  return {
    id: text(row, 'id'),
    ...(name !== null && { name }),
    by: text(row, 'by'),
    reason: text(row, 'reason'),
    cluster: textOrNull(row, 'cluster'),
    labels: labels === null ? null : (JSON.parse(labels) as Labels),
    createdMs: count(row, 'created_at'),
    fromMs: countOrNull(row, 'from_at'),
    untilMs: countOrNull(row, 'until_at'),
  };
}
