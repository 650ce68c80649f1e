/**
 * The whole content of a store as lines of JSON, which are the same for both databases: one line
 * for each row, without its NULL columns, in the order of tables and keys.
 */
import { createHash } from 'node:crypto';

import { canonicalJson } from '../../core/text/canonical-json.ts';
import { text } from '../store/control-tables.ts';
import {
  insertRows,
  placeholders,
  rowsPerInsert,
  type Row,
  type StoreDatabase,
} from '../store/store-database.ts';
import { currentVersion, tableKeys, tablesOf } from '../store/store-schema.ts';

export interface StoreRow {
  readonly table: string;
  readonly row: Readonly<Record<string, string | number>>;
}

export interface RowsSummary {
  readonly rows: number;
  /** Of their lines. */
  readonly sha256: string;
}

/** An inventory may have megabytes, and so may a fleet's report. */
const pageRows = (table: string): number => ({ inventory: 1, run_report: 20 })[table] ?? 1000;

/** Call it within a transaction. */
export function* storeRows(database: StoreDatabase, version = currentVersion): Generator<StoreRow> {
  for (const table of tablesOf(version)) {
    const keys = tableKeys[table] ?? [];
    const key = keys.map((column) => `${table}.${column}`).join(', ');
    const select = `SELECT ${database.wholeRow(table)} FROM ${table}`;
    for (let after: (string | number)[] = []; ;) {
      const where = after.length === 0 ? '' : `WHERE (${key}) > (${placeholders(keys)})`;
      const sql = `${select} ${where} ORDER BY ${key} LIMIT ${pageRows(table)}`;
      const page = database.all(sql, ...after).map(valuesOf);
      for (const row of page) yield { table, row };
      const last = page.at(-1);
      if (last === undefined) break;
      after = keys.flatMap((column) => last[column] ?? []);
    }
  }
}

function valuesOf(row: Row): StoreRow['row'] {
  const present = Object.entries(row).filter(([, value]) => value !== null);
  return Object.fromEntries(
    present.map(([name, value]) => [name, typeof value === 'number' ? value : text(row, name)]),
  );
}

/** @param each gets every line */
export function summarize(rows: Iterable<StoreRow>, each?: (line: string) => void): RowsSummary {
  const hash = createHash('sha256');
  let count = 0;
  for (const row of rows) {
    const line = `${canonicalJson(row)}\n`;
    hash.update(line);
    each?.(line);
    count += 1;
  }
  return { rows: count, sha256: hash.digest('hex') };
}

/** Whether the store holds nothing that anybody would miss. */
export function isEmpty(database: StoreDatabase): boolean {
  return ['audit', 'token', 'inventory', 'snapshot'].every(
    (table) => database.one(`SELECT 1 FROM ${table} LIMIT 1`) === null,
  );
}

/**
 * Within a change, fills a store that {@link isEmpty}, and reads everything back.
 * @throws Error if that differs from `expected`
 */
export function fill(
  database: StoreDatabase,
  given: { readonly rows: Iterable<StoreRow>; readonly expected: RowsSummary },
): void {
  for (const table of Object.keys(tableKeys)) {
    if (table !== 'audit') database.run(`DELETE FROM ${table}`);
  }
  let batch: { table: string; rows: StoreRow['row'][] } = { table: '', rows: [] };
  for (const { table, row } of given.rows) {
    if (table !== batch.table || batch.rows.length >= Math.min(rowsPerInsert, pageRows(table))) {
      insertRows(database, batch.table, batch.rows);
      batch = { table, rows: [] };
    }
    batch.rows.push(row);
  }
  insertRows(database, batch.table, batch.rows);
  if (summarize(storeRows(database)).sha256 !== given.expected.sha256) {
    throw new Error('the rows that were read back differ from those that were written');
  }
}
