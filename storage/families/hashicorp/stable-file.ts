/**
 * The bbolt file of a store, with its stable keys and Quorumshift's note.
 *
 * The libraries keep no position for an empty log, and cannot say that a vote is half saved. The
 * note says both. It lies in a bucket of its own, which they ignore, and names the transaction that
 * wrote it. A node saves its term when it starts, so the note is void as soon as a node has run on
 * the file. An import leaves no note unless the state needs one.
 */
import { fail, hasCode } from '../../../core/errors.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { refuseNewerFormat } from '../../files/format-name.ts';
import { BoltFile, type Bucket } from './bbolt/bolt-file.ts';
import { BoltWriter } from './bbolt/bolt-writer.ts';
import { CopyAudit } from './bbolt/copy-audit.ts';
import { openFrozen } from './bbolt/frozen-file.ts';
import type { Item } from './bbolt/pages.ts';

/** By key, which has one character for each byte. */
export type StableKeys = ReadonlyMap<string, Buffer>;

/** With a note, the files hold exactly the state, even a log that ends below its snapshot. */
export interface Note {
  /** Where the log begins, or would begin. */
  readonly firstIndex: bigint;
  /** Whether `LastVoteCand` is still that of an earlier term. */
  readonly voteIsOpen: boolean;
}

const noteBucket = 'quorumshift';
const noteFormat = 'quorumshift-raft-note/1';

export interface StableFileOptions {
  readonly files: FileLayer;
  readonly path: string;
  readonly isWriting: boolean;
  /** A program may be writing the file. */
  readonly isPeeking?: boolean;
  /** As in OpenContext. */
  readonly isCopy?: boolean;
  readonly isAudited?: boolean;
  /** The bucket of the stable keys, and the library's only other bucket. */
  readonly stableBucket: string;
  readonly otherBucket: string;
}

/** The buckets as of one transaction. */
export interface Transaction {
  readonly txid: bigint;
  readonly buckets: ReadonlyMap<string, Bucket>;
}

export class StableFile {
  readonly file: BoltFile;
  readonly warnings: string[] = [];
  readonly hazards: string[] = [];
  readonly #options: StableFileOptions;
  #committed: Transaction;
  #writer: BoltWriter | null = null;
  #keys: StableKeys = new Map();
  #note: Note | null = null;
  #changed = { keys: false, note: false };
  /** Whether a transaction has begun and not ended. */
  #isOpen = false;

  private constructor(options: StableFileOptions, file: BoltFile, buckets: Map<string, Bucket>) {
    this.#options = options;
    this.file = file;
    this.#committed = { txid: file.meta.txid, buckets };
  }

  /** Runs `use` with the opened file, and closes the file if anything fails. */
  static async open<Store>(
    options: StableFileOptions,
    use: (stable: StableFile) => Promise<Store>,
  ): Promise<Store> {
    const { files, path, isWriting, isPeeking = false } = options;
    const handle = isPeeking
      ? await openFrozen(files, path, options.isAudited)
      : await files.open(path, isWriting ? 'read-write' : 'read');
    let stable: StableFile | undefined;
    try {
      const file = await BoltFile.of(handle, options.path);
      if (options.isCopy === true && !isWriting) await CopyAudit.begin(file);
      else if (options.isAudited === true) await CopyAudit.begin(file, { isNew: false });
      stable = new StableFile(options, file, await file.buckets());
      await stable.#load();
      return await use(stable);
    } catch (error) {
      if (stable !== undefined) await stable.#writer?.ended();
      await handle.close();
      throw error;
    }
  }

  async #load(): Promise<void> {
    const { path, stableBucket, otherBucket } = this.#options;
    const { buckets } = this.#committed;
    // The libraries create both buckets in their first transaction.
    const missing = [stableBucket, otherBucket].find((name) => !buckets.has(name));
    if (buckets.size > 0 && !buckets.has(stableBucket) && !buckets.has(otherBucket)) {
      const actual = `it has neither the bucket "${stableBucket}" nor "${otherBucket}"`;
      throw fail('instance.unknown-layout', { instance: path, actual });
    }
    if (missing !== undefined && buckets.size > 0)
      throw this.#damaged(`it has no bucket "${missing}"`);
    for (const name of buckets.keys()) {
      if ([stableBucket, otherBucket, noteBucket].includes(name)) continue;
      this.hazards.push(
        `${path} has the bucket ${JSON.stringify(name)}, which no copy would carry`,
      );
    }
    if (this.file.hasLostTransaction) {
      this.hazards.push(`the last transaction of ${path} is damaged, and a node would lose it`);
    } else if (this.file.hasInvalidMeta) {
      this.warnings.push(`${path} has an invalid meta page, so its last transaction may be lost`);
    }
    this.#keys = new Map((await this.items(stableBucket)).map(({ key, value }) => [key, value]));
    const [note] = await this.items(noteBucket);
    this.#note = note === undefined ? null : this.#parseNote(note.value);
  }

  #parseNote(bytes: Buffer): Note | null {
    try {
      const stored = JSON.parse(bytes.toString('utf8')) as Record<string, string | boolean>;
      refuseNewerFormat(this.#options.path, stored, noteFormat);
      if (stored['txid'] !== this.#committed.txid.toString()) return null;
      return {
        firstIndex: BigInt(stored['firstIndex'] ?? '?'),
        voteIsOpen: stored['voteIsOpen'] === true,
      };
    } catch (error) {
      if (hasCode(error, 'format.newer')) throw error;
      throw this.#damaged(`its bucket "${noteBucket}" is damaged`);
    }
  }

  /** The items of a small bucket; none if there is no such bucket. */
  async items(name: string): Promise<Item[]> {
    const bucket = this.#committed.buckets.get(name);
    const items = bucket === undefined ? [] : await this.file.items(bucket);
    if (items.some(({ isBucket }) => isBucket)) throw this.#damaged(`"${name}" contains a bucket`);
    return items;
  }

  get committed(): Transaction {
    return this.#committed;
  }

  get keys(): StableKeys {
    return this.#keys;
  }

  get note(): Note | null {
    return this.#note;
  }

  /** Whether {@link commit} has anything to write. */
  get isChanged(): boolean {
    return this.#isOpen || this.#changed.keys || this.#changed.note;
  }

  setKeys(keys: StableKeys): void {
    const isKept = ([key, value]: [string, Buffer]) => this.#keys.get(key)?.equals(value) === true;
    this.#changed.keys ||= keys.size !== this.#keys.size || ![...keys].every(isKept);
    this.#keys = keys;
  }

  setNote(note: Note | null): void {
    const { firstIndex, voteIsOpen } = this.#note ?? {};
    this.#changed.note ||= note?.firstIndex !== firstIndex || note?.voteIsOpen !== voteIsOpen;
    this.#note = note;
  }

  /** The transaction in progress. The first call reads the whole file. */
  async transaction(): Promise<BoltWriter> {
    this.#isOpen = true;
    if (this.#writer !== null) return this.#writer;
    const [hazard] = this.hazards;
    if (hazard !== undefined) throw this.#damaged(hazard);
    // An audit knows only the transaction that was opened.
    this.file.pages.onNode = undefined;
    this.#writer = await BoltWriter.of(this.file, this.#committed.buckets);
    this.#writer.bucket(this.#options.stableBucket);
    this.#writer.bucket(this.#options.otherBucket);
    return this.#writer;
  }

  /** Keeps the pages of {@link committed} as they are, until the returned function is called. */
  pin(): () => void {
    return this.#writer?.pin(this.#committed.txid) ?? (() => {});
  }

  /** @param published is called at the moment when {@link committed} changes */
  async commit(published: () => void = () => {}, listsAll = false): Promise<void> {
    const writer = await this.transaction();
    if (this.#changed.keys) {
      const items = [...this.#keys].map(([key, value]) => ({ key, value }));
      const sorted = items.toSorted((a, b) => (a.key < b.key ? -1 : 1));
      await writer.bucket(this.#options.stableBucket).replace(sorted);
    }
    if (this.#note === null) writer.removeBucket(noteBucket);
    else await writer.bucket(noteBucket).replace([noteItem(this.#note, writer.nextTxid)]);
    await writer.commit({
      listsAll,
      published: (buckets, txid) => {
        this.#committed = { txid, buckets };
        published();
      },
    });
    this.#changed = { keys: false, note: false };
    this.#isOpen = false;
  }

  /** What has not been committed is lost. */
  async close(): Promise<void> {
    try {
      if (this.#writer?.hasFreelist === false && !this.isChanged)
        await this.commit(undefined, true);
    } finally {
      await this.#writer?.ended();
      await this.file.handle.close();
    }
  }

  #damaged(reason: string): Error {
    return fail('data.corrupt', { file: this.#options.path, offset: 0, reason });
  }
}

function noteItem({ firstIndex, voteIsOpen }: Note, txid: bigint): Item {
  const stored = { format: noteFormat, txid: `${txid}`, firstIndex: `${firstIndex}`, voteIsOpen };
  return { key: 'note', value: Buffer.from(JSON.stringify(stored)) };
}
