/** The current inventory and its earlier revisions, each with its author and time. */

import { assert, fail } from '../../core/errors.ts';
import { freezeText } from '../../core/migration/freezes.ts';
import { listText } from '../../core/situation/sentences.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { lossOptions, unnamedLosses, type Losses } from '../../core/view/inventory-losses.ts';
import { Blake3Hasher } from '../../storage/bulk/native-packages.ts';
import { FreezeTable } from '../freezes/freeze-table.ts';
import { unfrozenBy, type Unfrozen } from '../../core/migration/inventory-coverage.ts';
import { count, text } from '../store/control-tables.ts';
import { insertRows, type Row, type StoreDatabase } from '../store/store-database.ts';
import type { EnrollmentRecord } from './enrollment-record.ts';
import { inventoryChanges, withCluster, type InventoryChanges } from './inventory-changes.ts';
import type { DeclaredCluster, DeclaredInventory } from './inventory-file.ts';
import { relocations, type Relocation } from './relocations.ts';

export interface InventoryRevision {
  /** The revision's number, counted from 1. */
  readonly revision: number;
  /** BLAKE3 of its canonical JSON. */
  readonly digest: string;
  /** When it was stored: ISO 8601, UTC. */
  readonly at: string;
  readonly by: string;
}

export interface StoredInventory extends InventoryRevision {
  readonly inventory: DeclaredInventory;
}

export interface StoredInventoryText extends InventoryRevision {
  readonly content: string;
}

export interface InventoryReplacement {
  /** Canonical JSON of a declared inventory. */
  readonly content: string;
  readonly digest: string;
  readonly by: string;
  /** The current inventory must match one of these tags. Null matches any inventory. */
  readonly expected: readonly string[] | null;
  /** The current inventory must match none of these tags, even if it equals the given one. */
  readonly excluded?: readonly string[];
  /** If true, only returns the changes. */
  readonly dryRun: boolean;
  /** If given, any other loss of a cluster is refused, except in a dry run. */
  readonly losses?: Losses;
  /** Set by an apply: the clusters that this apply or an earlier apply has declared. */
  readonly applied?: readonly string[];
}

const columns = 'revision, digest, at, by';
const mostRevisions = 1000;

/**
 * The row with what `enroll` has last found. The table's other kinds of row belong to
 * health-table.ts.
 */
const enrollmentRow = "last_check WHERE kind = 'enrollment' AND name = ?";

export class InventoryTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /** Durably makes this the current inventory. An unchanged inventory creates no new revision. */
  put(inventory: DeclaredInventory, by: string): InventoryRevision {
    const content = canonicalJson(inventory);
    const given = { content, digest: inventoryDigest(content), by };
    const revision = this.#tables.change(() => this.#insert(given));
    this.#tables.syncLog();
    return revision;
  }

  /**
   * Replaces the inventory, and returns the changes. Ignores `expected` if this inventory is
   * already current, because the caller's first attempt may have stored it.
   * @throws `inventory.changed`, `request.exists` or `inventory.loss`, with nothing changed
   */
  replace(replacement: InventoryReplacement): {
    /** The stored revision. Null for a dry run. */
    readonly revision: InventoryRevision | null;
    readonly difference: InventoryChanges;
    /** Absent if no cluster leaves a standing or coming freeze. */
    readonly unfrozen?: readonly Unfrozen[];
  } {
    const { content, digest, expected, excluded = [], dryRun } = replacement;
    const result = this.#tables.change(() => {
      const before = this.current();
      const tag = before === null ? null : revisionTag(before);
      if (expected !== null && before?.digest !== digest && !isOneOf(expected, tag)) {
        throw fail('inventory.changed', { expected: expected.join(', '), actual: tag ?? 'none' });
      }
      if (tag !== null && isOneOf(excluded, tag))
        throw fail('request.exists', { subject: 'the inventory', actual: tag });
      const after = JSON.parse(content) as DeclaredInventory;
      const difference = inventoryChanges(before?.inventory ?? null, after);
      const change = { before: before?.inventory.clusters ?? [], after: after.clusters };
      const unfrozen = unfrozenBy(change, new FreezeTable(this.#tables).open());
      if (!dryRun && replacement.losses) requireNamed({ difference, unfrozen }, replacement.losses);
      const revision = dryRun ? null : this.#insert(replacement);
      if (!dryRun) this.#noteApplied(after, replacement.applied ?? this.applied());
      return { revision, difference, ...(unfrozen.length > 0 && { unfrozen }) };
    });
    this.#tables.syncLog();
    return result;
  }

  /** The members to which this canonical JSON gives another source than the current inventory. */
  relocations(content: string): { readonly tag: string | null; readonly members: Relocation[] } {
    const before = this.current();
    if (before === null) return { tag: null, members: [] };
    const members = relocations(before.inventory, JSON.parse(content) as DeclaredInventory);
    return { tag: revisionTag(before), members };
  }

  /** The clusters that an apply has declared, and that a later apply may therefore delete. */
  applied(): string[] {
    const rows = this.#tables.all('SELECT cluster FROM applied_cluster ORDER BY cluster');
    return rows.map((row) => text(row, 'cluster'));
  }

  /**
   * Records which clusters belong to an apply. A cluster that is removed by other means, and added
   * again, no longer belongs to an apply.
   */
  #noteApplied({ clusters }: DeclaredInventory, names: readonly string[]): void {
    const applied = new Set(names);
    const rows = clusters.flatMap(({ cluster }) => (applied.has(cluster) ? { cluster } : []));
    this.#tables.run('DELETE FROM applied_cluster');
    insertRows(this.#tables, 'applied_cluster', rows);
  }

  /**
   * Adds, replaces or removes one cluster, whatever has happened to the others. Null stands for an
   * absent cluster.
   * @throws `inventory.changed` unless the stored cluster equals `before`, or already equals
   *   `after`
   */
  replaceCluster(change: {
    readonly name: string;
    readonly before: DeclaredCluster | null;
    readonly after: DeclaredCluster | null;
    readonly by: string;
    /** The enrollment record, which is stored in the same transaction. */
    readonly enrollment?: EnrollmentRecord | undefined;
  }): InventoryRevision {
    const { name, before, after, by, enrollment } = change;
    const revision = this.#tables.change(() => {
      const current = this.current();
      const found = current?.inventory.clusters.find(({ cluster }) => cluster === name) ?? null;
      if ([before, after].every((one) => canonicalJson(one) !== canonicalJson(found))) {
        const actual = current === null ? 'none' : revisionTag(current);
        throw fail('inventory.changed', { expected: `one with ${name} as in the plan`, actual });
      }
      if (after === null || enrollment) this.#tables.run(`DELETE FROM ${enrollmentRow}`, name);
      if (after === null) this.#tables.run('DELETE FROM applied_cluster WHERE cluster = ?', name);
      if (enrollment) {
        const sql = "INSERT INTO last_check VALUES ('enrollment', ?, ?)";
        this.#tables.run(sql, name, canonicalJson(enrollment));
      }
      const content = canonicalJson(withCluster(current?.inventory ?? null, name, after));
      return this.#insert({ content, digest: inventoryDigest(content), by });
    });
    this.#tables.syncLog();
    return revision;
  }

  /** Null if the cluster was last enrolled before 0.11.0, or never. */
  enrollment(name: string): EnrollmentRecord | null {
    const row = this.#tables.one(`SELECT content FROM ${enrollmentRow}`, name);
    return row === null ? null : (JSON.parse(text(row, 'content')) as EnrollmentRecord);
  }

  #insert(given: Pick<InventoryReplacement, 'content' | 'digest' | 'by'>): InventoryRevision {
    const { content, digest, by } = given;
    const [last] = this.history({ limit: 1 });
    if (last?.digest === digest) return last;
    const revision = (last?.revision ?? 0) + 1;
    const at = new Date().toISOString();
    this.#tables.run(
      `INSERT INTO inventory(${columns}, content) VALUES (?, ?, ?, ?, ?)`,
      revision,
      digest,
      at,
      by,
      content,
    );
    return { revision, digest, at, by };
  }

  /** Reads the current inventory. Null until the first inventory is stored. */
  current(): StoredInventory | null {
    return stored(this.#tables.one('SELECT * FROM inventory ORDER BY revision DESC LIMIT 1'));
  }

  /** Reads the current inventory as canonical JSON, which a caller passes on without reading it. */
  currentText(): StoredInventoryText | null {
    const row = this.#tables.one('SELECT * FROM inventory ORDER BY revision DESC LIMIT 1');
    return row === null ? null : { ...revisionOf(row), content: text(row, 'content') };
  }

  at(revision: number): StoredInventory | null {
    return stored(this.#tables.one('SELECT * FROM inventory WHERE revision = ?', revision));
  }

  /** Lists the revisions, newest first, below `before` if that is given. */
  history(request: { readonly limit: number; readonly before?: number }): InventoryRevision[] {
    const { limit, before = Number.MAX_SAFE_INTEGER } = request;
    assert(limit >= 1 && limit <= mostRevisions, `a page has 1 to ${mostRevisions} revisions`);
    const rows = this.#tables.all(
      `SELECT ${columns} FROM inventory WHERE revision < ? ORDER BY revision DESC LIMIT ?`,
      before,
      limit,
    );
    return rows.map(revisionOf);
  }
}

function requireNamed(
  change: { readonly difference: InventoryChanges; readonly unfrozen: readonly Unfrozen[] },
  named: Losses,
): void {
  const unnamed = unnamedLosses(change, named);
  const { remove, unfreeze } = unnamed;
  const left = change.unfrozen.find(({ clusters }) => clusters.includes(unfreeze[0] ?? ''));
  const effects = [
    ...(remove.length > 0 ? [`remove ${listText(remove)}`] : []),
    ...(left ? [`unfreeze ${listText(unfreeze)}, although ${freezeText(left.freeze)}`] : []),
  ];
  if (effects.length > 0)
    throw fail('inventory.loss', { effect: effects.join(', and '), options: lossOptions(unnamed) });
}

/** The digest of an inventory's canonical JSON, which identifies a revision. */
export function inventoryDigest(content: string): string {
  return new Blake3Hasher().update(Buffer.from(content)).digest('hex');
}

/**
 * An entity tag (RFC 9110, section 8.8.3). The same revision of another store has a different tag.
 */
export function revisionTag({ revision, digest }: InventoryRevision): string {
  return `"${revision}-${digest.slice(0, 16)}"`;
}

/** Tells whether the tag is among the expected ones. `*` matches any existing revision. */
function isOneOf(expected: readonly string[], tag: string | null): boolean {
  return tag !== null && (expected.includes('*') || expected.includes(tag));
}

function stored(row: Row | null): StoredInventory | null {
  if (row === null) return null;
  return {
    ...revisionOf(row),
    inventory: JSON.parse(text(row, 'content')) as DeclaredInventory,
  };
}

function revisionOf(row: Row): InventoryRevision {
  return {
    revision: count(row, 'revision'),
    digest: text(row, 'digest'),
    at: text(row, 'at'),
    by: text(row, 'by'),
  };
}
