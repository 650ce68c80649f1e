/** The audit log. Lines are only added, and each is durable before the change it describes. */
import { join } from 'node:path';

import { assert, fail } from '../../core/errors.ts';
import { count, text, type ControlTables, type Row, type Value } from '../store/control-tables.ts';
import {
  emptyHead,
  lineAfter,
  storable,
  type AuditFact,
  type AuditHead,
  type AuditLine,
} from './audit-chain.ts';
import { readAuditHead, writeAuditHead } from './audit-head.ts';

/** Unknown fields may be omitted. `role` and `outcome` are then null. */
export type AuditAppend = Omit<AuditFact, 'role' | 'outcome' | 'digests'> &
  Partial<Pick<AuditFact, 'role' | 'outcome'>> & { readonly digests: readonly string[] };

export interface AuditFilter {
  readonly by?: string;
  readonly action?: string;
  /** Matches this subject and those below it: `cluster/kv`; `replica/kv` includes its members. */
  readonly subject?: string;
  /** ISO 8601. The start of the range is inclusive, and its end is exclusive. */
  readonly since?: string;
  readonly until?: string;
}

export interface AuditPageRequest extends AuditFilter {
  /** Lines after (or, newest first, before) this one. */
  readonly after?: number;
  /** 1 to 1000. */
  readonly limit: number;
  readonly newestFirst?: boolean;
}

const mostLines = 1000;

/**
 * Read as bytes, because libsql ends a string at a NUL, which lines of earlier releases may hold.
 */
const columns = ['id', 'at', 'by', 'role', 'action', 'subject', 'reason', 'digests', 'outcome']
  .map((name) => `CAST(${name} AS BLOB) AS ${name}`)
  .join(', ');
const selectLines = `SELECT seq, previous, hash, ${columns} FROM audit`;

export class AuditTable {
  readonly #tables: ControlTables;
  readonly #headFile: string;

  constructor(tables: ControlTables, controlDir: string) {
    this.#tables = tables;
    this.#headFile = join(controlDir, 'audit.head');
  }

  /**
   * Appends a line, durable when it returns. If a line with this id and content exists, returns
   * that one.
   * @throws `audit.conflict`, `audit.broken`
   */
  append(given: AuditAppend): AuditLine {
    const digests = [...given.digests];
    const fact = storable({ role: null, outcome: null, ...given, digests });
    const { line, found } = this.#tables.change(() => {
      const written = this.#written(fact);
      return { line: written ?? this.#write(fact), found: written !== null };
    });
    // If another process wrote the line, it may have died before the line or the head was durable.
    if (found) this.#tables.syncLog();
    if (readAuditHead(this.#headFile).seq < line.seq) writeAuditHead(this.#headFile, line);
    return line;
  }

  #written(fact: AuditFact): AuditLine | null {
    const row = this.#tables.one(`${selectLines} WHERE id = ?`, fact.id);
    if (row === null) return null;
    const line = lineOf(row);
    const told = storable(line);
    const same =
      told.by === fact.by &&
      told.action === fact.action &&
      told.subject === fact.subject &&
      told.reason === fact.reason &&
      told.outcome === fact.outcome &&
      JSON.stringify(told.digests) === JSON.stringify(fact.digests);
    if (!same) throw fail('audit.conflict', { id: fact.id, seq: line.seq });
    return line;
  }

  #write(fact: AuditFact): AuditLine {
    const head = this.#head();
    this.#requireWhole(head);
    const line = lineAfter(head, fact, new Date());
    this.#tables.run(
      `INSERT INTO audit(seq, id, at, by, role, action, subject, reason, digests, outcome,
         previous, hash) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
      line.seq,
      line.id,
      line.at,
      line.by,
      line.role,
      line.action,
      line.subject,
      line.reason,
      JSON.stringify(line.digests),
      line.outcome,
      line.previous,
      line.hash,
    );
    return line;
  }

  /** The last line of the database. */
  #head(): AuditHead {
    const row = this.#tables.one('SELECT seq, hash FROM audit ORDER BY seq DESC LIMIT 1');
    return row === null ? emptyHead : { seq: count(row, 'seq'), hash: text(row, 'hash') };
  }

  /** New lines after a lost end would take the lost ones' numbers, and hide the loss. */
  #requireWhole(head: AuditHead): void {
    const kept = readAuditHead(this.#headFile);
    const reason = this.#lossOf(head, kept);
    if (reason !== null) throw fail('audit.broken', { place: this.#tables.file, reason });
  }

  #lossOf(head: AuditHead, kept: AuditHead): string | null {
    if (kept.seq === 0) return null;
    if (kept.seq > head.seq) {
      return `it ends with line ${head.seq}, but ${this.#headFile} records line ${kept.seq}`;
    }
    const row = this.#tables.one('SELECT hash FROM audit WHERE seq = ?', kept.seq);
    if (row !== null && text(row, 'hash') === kept.hash) return null;
    return `its line ${kept.seq} differs from the one that ${this.#headFile} records`;
  }

  /** Compares the end of the table with `audit.head`. Read-only. */
  ends(): { readonly head: AuditHead; readonly kept: AuditHead; readonly loss: string | null } {
    // Read the file first, so that a line appended between the two reads does not look like a loss.
    const kept = readAuditHead(this.#headFile);
    const head = this.#head();
    return { head, kept, loss: this.#lossOf(head, kept) };
  }

  /** In the order of the chain, or newest first. */
  page(request: AuditPageRequest): AuditLine[] {
    const { after, limit, newestFirst = false } = request;
    assert(limit >= 1 && limit <= mostLines, `a page has 1 to ${mostLines} lines`);
    const conditions: [string, readonly Value[]][] = filters(request);
    if (after !== undefined) conditions.push([newestFirst ? 'seq < ?' : 'seq > ?', [after]]);
    const where = conditions.map(([sql]) => sql).join(' AND ');
    const rows = this.#tables.all(
      `${selectLines} ${where === '' ? '' : `WHERE ${where}`}
         ORDER BY seq ${newestFirst ? 'DESC' : 'ASC'} LIMIT ?`,
      ...conditions.flatMap(([, values]) => values),
      limit,
    );
    return rows.map(lineOf);
  }
}

function filters({ by, action, subject, since, until }: AuditFilter): [string, Value[]][] {
  const found: [string, Value[]][] = [];
  if (by !== undefined) found.push(['by = ?', [by]]);
  if (action !== undefined) found.push(['action = ?', [action]]);
  if (subject !== undefined) {
    // "0" sorts right after "/", so the range holds the subjects that start with this one and a
    // slash.
    const below = '(subject = ? OR (subject >= ? AND subject < ?))';
    found.push([below, [subject, `${subject}/`, `${subject}0`]]);
  }
  if (since !== undefined) found.push(['at >= ?', [since]]);
  if (until !== undefined) found.push(['at < ?', [until]]);
  return found;
}

function lineOf(row: Row): AuditLine {
  return {
    seq: count(row, 'seq'),
    id: bytesText(row, 'id'),
    at: bytesText(row, 'at'),
    by: bytesText(row, 'by'),
    role: row['role'] === null ? null : bytesText(row, 'role'),
    action: bytesText(row, 'action'),
    subject: bytesText(row, 'subject'),
    reason: bytesText(row, 'reason'),
    digests: digestsOf(bytesText(row, 'digests')),
    outcome: row['outcome'] === null ? null : bytesText(row, 'outcome'),
    previous: text(row, 'previous'),
    hash: text(row, 'hash'),
  };
}

function bytesText(row: Row, column: string): string {
  const value = row[column];
  assert(value instanceof ArrayBuffer, `column ${column} is given as bytes`);
  return Buffer.from(value).toString('utf8');
}

/**
 * A manually edited value may be anything. The line is then shown with it, and its hash is wrong.
 */
function digestsOf(stored: string): string[] {
  try {
    const parsed: unknown = JSON.parse(stored);
    if (Array.isArray(parsed) && parsed.every((item) => typeof item === 'string')) return parsed;
    return [stored];
  } catch {
    return [stored];
  }
}
