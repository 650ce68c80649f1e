/** The audit log. Lines are only added, and each is durable before the change it describes. */
import { rmSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';

import { assert, fail } from '../../core/errors.ts';
import { count, text, textOrNull } from '../store/control-tables.ts';
import { placeholders, type Row, type StoreDatabase, type Value } from '../store/store-database.ts';
import {
  emptyHead,
  lineAfter,
  lossAction,
  restoreAction,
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
  /** Matches this action and those below it: `freeze` includes `freeze.lift`. */
  readonly action?: string;
  /**
   * Matches this subject and those below it: `cluster/kv`; `replica/kv` includes its members. A
   * plain name, such as `kv`, matches the subjects of every kind.
   */
  readonly subject?: string;
  /**
   * `since` and `until` limit the time of the lines, in ISO 8601. The start of the range is
   * inclusive, and its end is exclusive.
   */
  readonly since?: string;
  readonly until?: string;
}

export interface AuditPageRequest extends AuditFilter {
  /** Lines after (or, newest first, before) this one. */
  readonly after?: number;
  /** The most lines to return, from 1 to 1000. */
  readonly limit: number;
  readonly newestFirst?: boolean;
}

const mostLines = 1000;

/** A request about a schedule has its id in Temporal as its subject, which is `quorumshift/…`. */
const subjectKinds = ['fleet', 'cluster', 'replica', 'schedule', 'quorumshift', 'freeze', 'token'];

export class AuditTable {
  readonly #tables: StoreDatabase;
  readonly #headFile: string;
  /** The last restore that this machine has seen, in the format of a head: its time and hash. */
  readonly #restoreFile: string;
  /** The SELECT of whole lines. Lines of earlier releases may contain a NUL. */
  readonly #selectLines: string;

  constructor(tables: StoreDatabase, controlDir: string) {
    this.#tables = tables;
    this.#headFile = join(controlDir, 'audit.head');
    this.#restoreFile = join(controlDir, 'audit.restore');
    this.#selectLines = `SELECT ${tables.wholeRow('audit')} FROM audit`;
  }

  /**
   * Appends a line, durable when it returns. If a line with this id and content exists, returns
   * that one.
   * @throws `audit.conflict`, `audit.broken`
   */
  append(given: AuditAppend): AuditLine {
    const fact = factOf(given);
    this.acceptRestore();
    const { line, found } = this.#tables.change(() => {
      const written = this.#written(fact);
      if (written === null) this.#requireWhole();
      return { line: written ?? this.#write(fact), found: written !== null };
    });
    // If another process wrote the line, it may have died before the line or the head was durable.
    if (found) this.#tables.syncLog();
    if (readAuditHead(this.#headFile).seq < line.seq) writeAuditHead(this.#headFile, line);
    return line;
  }

  /**
   * Appends the line that records a restore. It runs within the change that restores the store,
   * when the log may have lost its end.
   */
  writeRestore(given: Omit<AuditAppend, 'action' | 'subject'>): AuditLine {
    const fact = factOf({ ...given, action: restoreAction, subject: 'store' });
    return this.#write(fact, new Date(this.#tables.now()));
  }

  /**
   * Resets this machine's `audit.head` after a restore, because the file may name a line that is
   * gone. Such a loss is written to the log before the file is replaced. Each machine does so once
   * for each restore.
   */
  acceptRestore(): void {
    if (this.#unseenRestore() === null) return;
    this.#tables.change(() => {
      const restore = this.#unseenRestore();
      const kept = readAuditHead(this.#headFile);
      if (restore === null || this.#lossOf(this.#head(), kept) === null) return;
      const id = `${restore.id}/${kept.hash}`;
      if (this.#tables.one('SELECT seq FROM audit WHERE id = ?', id) !== null) return;
      const reason = `the log had reached line ${kept.seq} before the restore in line ${restore.seq}, by audit.head on ${hostname()}`;
      const lost = { by: 'quorumshift', action: lossAction, subject: 'store' };
      this.#write(factOf({ id, ...lost, reason, digests: [kept.hash] }));
    });
    // Under the lock, so that no other process of this machine has appended in between.
    this.#tables.change(() => {
      const restore = this.#unseenRestore();
      if (restore === null) return;
      rmSync(this.#headFile, { force: true });
      writeAuditHead(this.#headFile, this.#head());
      writeAuditHead(this.#restoreFile, { seq: Date.parse(restore.at), hash: restore.hash });
    });
  }

  #unseenRestore(): AuditLine | null {
    const last = `WHERE action = '${restoreAction}' ORDER BY seq DESC LIMIT 1`;
    const row = this.#tables.one(`${this.#selectLines} ${last}`);
    if (row === null) return null;
    const line = lineOf(row);
    return Date.parse(line.at) > readAuditHead(this.#restoreFile).seq ? line : null;
  }

  #written(fact: AuditFact): AuditLine | null {
    const row = this.#tables.one(`${this.#selectLines} WHERE id = ?`, fact.id);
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

  #write(fact: AuditFact, at = new Date()): AuditLine {
    const line = lineAfter(this.#head(), fact, at);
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

  /**
   * Checks that the log still has the line that `audit.head` names. New lines after a lost end
   * would take the lost ones' numbers, and hide the loss.
   */
  #requireWhole(): void {
    const kept = readAuditHead(this.#headFile);
    const reason = this.#lossOf(this.#head(), kept);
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
    return { head, kept, loss: this.#unseenRestore() === null ? this.#lossOf(head, kept) : null };
  }

  /** Reads a page of matching lines, in the order of the chain or newest first. */
  page(request: AuditPageRequest): AuditLine[] {
    const { after, limit, newestFirst = false } = request;
    assert(limit >= 1 && limit <= mostLines, `a page has 1 to ${mostLines} lines`);
    const conditions: [string, readonly Value[]][] = filters(request);
    if (after !== undefined) conditions.push([newestFirst ? 'seq < ?' : 'seq > ?', [after]]);
    const where = conditions.map(([sql]) => sql).join(' AND ');
    const rows = this.#tables.all(
      `${this.#selectLines} ${where === '' ? '' : `WHERE ${where}`}
         ORDER BY seq ${newestFirst ? 'DESC' : 'ASC'} LIMIT ?`,
      ...conditions.flatMap(([, values]) => values),
      limit,
    );
    return rows.map(lineOf);
  }

  /** Reads the subject's last 1000 lines that have one of the actions, oldest first. */
  latest({ subject, actions }: { subject: string; actions: readonly string[] }): AuditLine[] {
    const where = `WHERE subject = ? AND action IN (${placeholders(actions)})`;
    const sql = `${this.#selectLines} ${where} ORDER BY seq DESC LIMIT ${mostLines}`;
    return this.#tables
      .all(sql, subject, ...actions)
      .map(lineOf)
      .toReversed();
  }

  /** The subjects of the single migrations whose last `start` line has no `end` line after it. */
  unendedMigrations(): string[] {
    const last = (action: string): string =>
      `max(CASE action WHEN '${action}' THEN seq ELSE 0 END)`;
    const [isReplica, values] = anyOf('subject', ['replica'], ['/']);
    const sql = `SELECT subject FROM audit WHERE ${isReplica} AND action IN ('start', 'end')
      GROUP BY subject HAVING ${last('start')} > ${last('end')} ORDER BY subject`;
    return this.#tables.all(sql, ...values).map((row) => text(row, 'subject'));
  }

  /** As {@link latest}, for each of the subjects. */
  latestOfEach(of: { subjects: readonly string[]; actions: readonly string[] }): AuditLine[][] {
    const { subjects, actions } = of;
    const where = `WHERE subject IN (${placeholders(subjects)}) AND action IN (${placeholders(actions)})`;
    const rows = this.#tables.all(
      `${this.#selectLines} ${where} ORDER BY seq`,
      ...subjects,
      ...actions,
    );
    const lines = new Map(subjects.map((subject) => [subject, [] as AuditLine[]]));
    for (const line of rows.map(lineOf)) lines.get(line.subject)?.push(line);
    return [...lines.values()].map((own) => own.slice(-mostLines));
  }
}

function factOf(given: AuditAppend): AuditFact {
  return storable({ role: null, outcome: null, ...given, digests: [...given.digests] });
}

function filters({ by, action, subject, since, until }: AuditFilter): [string, Value[]][] {
  const found: [string, Value[]][] = [];
  // A name also finds "<name> (token …)", "<name> (signed in by the proxy)" and "<name>@<machine>".
  if (by !== undefined) found.push(anyOf('by', [by], [' (', '@']));
  // A schedule has no workflow that would write a plain `pause` beside its `schedule.pause`.
  if (action !== undefined) found.push(anyOf('action', [action, `schedule.${action}`], ['.']));
  if (subject !== undefined) {
    const kinds = subjectKinds.some((kind) => subject.startsWith(`${kind}/`)) ? [] : subjectKinds;
    found.push(anyOf('subject', [subject, ...kinds.map((kind) => `${kind}/${subject}`)], ['/']));
  }
  if (since !== undefined) found.push(['at >= ?', [since]]);
  if (until !== undefined) found.push(['at < ?', [until]]);
  return found;
}

/** Matches each name, and each value that continues a name with one of the separators. */
function anyOf(
  column: string,
  names: readonly string[],
  separators: readonly string[],
): [string, Value[]] {
  const starts = names.flatMap((name) => separators.map((separator) => name + separator));
  // A range uses the index. The range ends at the prefix with its last character incremented.
  const endOf = (start: string): string =>
    start.slice(0, -1) + String.fromCodePoint((start.codePointAt(start.length - 1) ?? 0) + 1);
  const ranges = starts.map(() => ` OR (${column} >= ? AND ${column} < ?)`).join('');
  const values = [...names, ...starts.flatMap((start) => [start, endOf(start)])];
  return [`(${column} IN (${placeholders(names)})${ranges})`, values];
}

function lineOf(row: Row): AuditLine {
  return {
    seq: count(row, 'seq'),
    id: text(row, 'id'),
    at: text(row, 'at'),
    by: text(row, 'by'),
    role: textOrNull(row, 'role'),
    action: text(row, 'action'),
    subject: text(row, 'subject'),
    reason: text(row, 'reason'),
    digests: digestsOf(text(row, 'digests')),
    outcome: textOrNull(row, 'outcome'),
    previous: text(row, 'previous'),
    hash: text(row, 'hash'),
  };
}

/**
 * Parses a line's stored digests. A manually edited value may be anything, and is returned as the
 * only item if it is not a list of strings. The line is then shown with it, and its hash is wrong.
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
