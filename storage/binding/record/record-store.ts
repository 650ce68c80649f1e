/**
 * Reading and writing `binding.json`. A write happens under `record.lock`, after its journal line
 * is durable (I18), by temporary file, fsync, rename, fsync of the directory: a crash leaves the
 * old record or the new one (I8). A journal line whose revision no record reached describes a
 * change that a crash prevented, or that was refused after it had been prepared.
 *
 * Between the journal and the record, the same bytes are written to a copy (`binding.copy.json`) in
 * the same way. A damaged record is restored from the copy. The copy holds either that record or
 * the change that was in progress after it, as if the crash had come a moment later.
 */
import { assert, fail, hasCode } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import {
  isErrno,
  makeDirectories,
  readWhole,
  removeDurably,
  writeDurably,
  writeSynced,
} from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { refuseNewerFormat } from '../../files/format-name.ts';
import { isOutOfSpace } from '../../files/system-errors.ts';
import { appendJournal, readJournal, verifyJournal } from './journal.ts';
import { withPresentPlaces } from './legacy-paths.ts';
import { lockPatiently } from './lock-with-timeout.ts';
import { replicaDirectory, type ReplicaDirectory } from './replica-directory.ts';
import { releaseReserve } from './reserve-file.ts';

/** A record is a few kilobytes. A file larger than this is not a record. */
const maxRecordBytes = 4 * 1024 * 1024;

/** What an audit line says besides the record's new counters. */
export interface AuditNote {
  readonly event: string;
  readonly by: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

export interface RecordChange {
  readonly next: Omit<BindingRecord, 'revision'>;
  readonly audit: AuditNote;
}

/** A change that is prepared but not yet committed. See {@link RecordStore.prepare}. */
export interface PreparedRecord {
  /** The record that {@link RecordStore.take} commits. */
  readonly record: BindingRecord;
  /** The file's bytes that it was made from. */
  readonly before: Buffer;
}

/** What is read under the lock, and how it may be changed there; see {@link RecordStore.locked}. */
export interface LockedRecord {
  readonly record: BindingRecord | null;
  readonly write: (change: RecordChange) => Promise<BindingRecord>;
  /** Appends a line to the journal, and leaves the record as it is. There must be a record. */
  readonly note: (audit: AuditNote) => Promise<void>;
  /**
   * Makes the record that was read and its copy durable, for a response that involves no write. The
   * process that wrote it may have been killed between the rename and the sync of the directory.
   */
  readonly confirm: () => Promise<void>;
}

export interface RecordStoreOptions {
  readonly files: FileLayer;
  readonly stateDir: string;
  readonly replica: ReplicaName;
  /** Wall clock for audit lines only; no decision depends on it. */
  readonly now: () => Date;
}

export class RecordStore {
  readonly files: FileLayer;
  readonly replica: ReplicaName;
  readonly directory: ReplicaDirectory;
  readonly #now: () => Date;

  constructor(options: RecordStoreOptions) {
    this.files = options.files;
    this.replica = options.replica;
    this.directory = replicaDirectory(options.stateDir, options.replica);
    this.#now = options.now;
  }

  now(): string {
    return this.#now().toISOString();
  }

  /**
   * The record as it is on disk, or null when the replica has none.
   * @throws `record.corrupt`; `format.newer`
   */
  async read(): Promise<BindingRecord | null> {
    return this.#readAt(this.directory.record);
  }

  /**
   * Restores an unreadable or missing record from its copy. Returns `sound`, and changes nothing,
   * if the record is readable.
   * @throws `record.corrupt` when the copy is damaged, missing, or does not match the journal's
   *   end; `data.corrupt` when the journal is damaged; `format.newer`; `instance.locked`
   */
  async repair(by: string): Promise<'repaired' | 'sound'> {
    const lock = await this.#lock();
    try {
      const damage = await this.#damage();
      if (damage === null) return 'sound';
      const copy = await this.#readCopy();
      await this.#write(copy, { next: copy, audit: { event: 'repair', by, details: { damage } } });
      return 'repaired';
    } finally {
      await lock.release();
    }
  }

  /** The record's damage; null if it is readable, or never existed. */
  async #damage(): Promise<string | null> {
    try {
      if ((await this.read()) !== null) return null;
      return (await this.files.stat(this.directory.recordCopy)) === null ? null : 'it is missing';
    } catch (error) {
      if (!hasCode(error, 'record.corrupt')) throw error;
      return error.message;
    }
  }

  /**
   * The copy, which must have the journal's last revision or, after a crash in between, the
   * previous one.
   */
  async #readCopy(): Promise<BindingRecord> {
    const { journal, recordCopy } = this.directory;
    await verifyJournal(this.files, journal);
    const last = (await readJournal(this.files, journal)).at(-1)?.['revision'];
    const copy = await this.#readAt(recordCopy);
    if (copy === null) throw this.#corrupt(recordCopy, 'there is no copy');
    if (last !== copy.revision && last !== copy.revision + 1) {
      throw this.#corrupt(
        recordCopy,
        `it has revision ${copy.revision}, and the journal has ${String(last)}`,
      );
    }
    return copy;
  }

  #corrupt(path: string, reason: string, cause?: unknown) {
    return fail('record.corrupt', { replica: replicaText(this.replica), path, reason }, { cause });
  }

  async #readAt(path: string): Promise<BindingRecord | null> {
    const bytes = await this.#bytes(path);
    return bytes === null ? null : this.#parse(path, bytes);
  }

  #bytes(path: string): Promise<Buffer | null> {
    return readWhole(this.files, path, maxRecordBytes);
  }

  async #parse(path: string, bytes: Buffer): Promise<BindingRecord> {
    // zod takes a tenth of a second to load, and an offline command usually finds no record.
    const { bindingRecordSchema } = await import('../../../schemas/binding-record.ts');
    const json = this.#parseJson(path, bytes);
    refuseNewerFormat(path, json, 'quorumshift-binding/2');
    const parsed = bindingRecordSchema.safeParse(json);
    if (parsed.success) return withPresentPlaces(this.files, parsed.data);
    const [issue] = parsed.error.issues;
    const reason = `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'it is invalid'}`;
    throw this.#corrupt(path, reason);
  }

  #parseJson(path: string, bytes: Buffer): unknown {
    try {
      return JSON.parse(bytes.toString('utf8'));
    } catch (cause) {
      throw this.#corrupt(path, 'it is not JSON', cause);
    }
  }

  /**
   * Runs `section` with the record read under `record.lock`; at most one section runs at a time, on
   * the whole machine.
   * @throws `instance.locked` when the lock stays held, naming its holder
   */
  async locked<T>(section: (locked: LockedRecord) => Promise<T>): Promise<T> {
    const lock = await this.#lock();
    try {
      const record = await this.read();
      return await section({
        record,
        write: (change) => this.#write(record, change),
        note: (audit) => this.#note(record, audit),
        confirm: () => this.#confirm(),
      });
    } finally {
      await lock.release();
    }
  }

  /**
   * Prepares a change without committing it. When this resolves, the audit line is durable and the
   * next record is stored beside the current one, so that {@link take} is quick. No lock is held in
   * between. Only the holder of the replica's lock may call this, one change at a time.
   * @throws `instance.locked`, what `change` throws
   */
  async prepare(change: (record: BindingRecord | null) => RecordChange): Promise<PreparedRecord> {
    const lock = await this.#lock();
    try {
      const before = await this.#bytes(this.directory.record);
      const present = before === null ? null : await this.#parse(this.directory.record, before);
      const { next, audit } = change(present);
      const record = following(present, next);
      const bytes = encode(record);
      await this.#journal(record, audit);
      for (const path of this.#both()) await writeSynced(this.files, prepared(path), bytes);
      return { record, before: before ?? Buffer.alloc(0) };
    } finally {
      await lock.release();
    }
  }

  /**
   * Durably commits the prepared record, with two renames and a sync.
   * @returns false, with nothing changed, if the record has changed since it was prepared
   */
  async take({ before }: PreparedRecord): Promise<boolean> {
    const lock = await this.#lockMade();
    try {
      const present = await this.#bytes(this.directory.record);
      if (!before.equals(present ?? Buffer.alloc(0))) return false;
      // A crash may keep either rename. See #confirm.
      const renames = this.#both().map((path) => this.files.rename(prepared(path), path));
      // Both have ended before the lock is released, also if one fails.
      await Promise.allSettled(renames);
      await Promise.all(renames);
      await this.files.syncDirectory(this.directory.root);
      return true;
    } finally {
      await lock.release();
    }
  }

  /**
   * Removes the replica's record, but not its journal. Durable when resolved. Call this only after
   * everything that the record names is gone.
   */
  async remove(): Promise<void> {
    const lock = await this.#lock();
    try {
      const { watermark, holder } = this.directory;
      // The copy first: a copy without a record would count as a record that was lost.
      for (const path of [watermark, ...this.#both(), holder]) {
        await removeDurably(this.files, path);
      }
    } finally {
      await lock.release();
    }
  }

  /** In the order in which they change. */
  #both(): readonly [string, string] {
    return [this.directory.recordCopy, this.directory.record];
  }

  /**
   * After two renames and one sync, a crash may keep only the record's rename. The copy is then
   * older.
   */
  async #confirm(): Promise<void> {
    const { record, recordCopy, root } = this.directory;
    const [bytes, copied] = [await this.#bytes(record), await this.#bytes(recordCopy)];
    await this.files.syncDirectory(root);
    if (bytes !== null && copied?.equals(bytes) !== true) {
      await writeDurably(this.files, recordCopy, bytes);
    }
  }

  async #lock() {
    await this.#makeLockFile(this.directory.recordLock);
    return this.#lockMade();
  }

  #lockMade() {
    const path = this.directory.recordLock;
    const instance = replicaText(this.replica);
    return lockPatiently(this.files, { path, action: 'change the binding record of', instance });
  }

  async #makeLockFile(path: string): Promise<void> {
    if ((await this.files.stat(path)) !== null) return;
    await makeDirectories(this.files, this.directory.root);
    await makeDirectories(this.files, this.directory.proofs);
    try {
      await (await this.files.open(path, 'create-exclusive')).close();
    } catch (error) {
      if (!isErrno(error, 'EEXIST')) throw error;
    }
  }

  async #write(before: BindingRecord | null, change: RecordChange): Promise<BindingRecord> {
    const record = following(before, change.next);
    await this.#withReserve(() => this.#journal(record, change.audit));
    const bytes = encode(record);
    for (const path of this.#both()) {
      await this.#withReserve(() => writeDurably(this.files, path, bytes));
    }
    if (before?.migration != null && record.migration === null) await releaseReserve(this);
    return record;
  }

  async #note(record: BindingRecord | null, audit: AuditNote): Promise<void> {
    assert(record !== null, 'a note is about a record');
    // A repair of the record expects its copy to have the revision of the last line.
    await this.#withReserve(() => this.#confirm());
    await this.#withReserve(() => this.#journal(record, audit));
  }

  /** Repeats a write that has found the disk full, in the space of the reserve. */
  async #withReserve(write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      if (!isOutOfSpace(error) || !(await releaseReserve(this))) throw error;
      await write();
    }
  }

  /** Durable before the change that it describes (I18). */
  #journal(record: BindingRecord, audit: AuditNote): Promise<void> {
    return appendJournal(this.files, this.directory.journal, {
      at: this.now(),
      event: audit.event,
      by: audit.by,
      revision: record.revision,
      generation: record.generation,
      token: record.token,
      migration: record.migration?.id ?? record.lastEnded?.id ?? null,
      phase: record.migration?.phase ?? null,
      primary: record.primary,
      ...audit.details,
    });
  }
}

function following(before: BindingRecord | null, next: RecordChange['next']): BindingRecord {
  assert(next.generation >= (before?.generation ?? 0), 'a generation never falls');
  assert(next.lease >= (before?.lease ?? 0), 'a lease never falls');
  const format = `quorumshift-binding/${next.migration?.vaultDb === undefined ? 1 : 2}` as const;
  return { ...next, format, revision: (before?.revision ?? 0) + 1 };
}

function encode(record: BindingRecord): Buffer {
  return Buffer.from(`${JSON.stringify(record, null, 2)}\n`);
}

/** Not `.tmp`: another writer of the record uses that name. */
function prepared(path: string): string {
  return `${path}.next`;
}
