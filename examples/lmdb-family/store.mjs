// Stores the chunks of a log and a few named records in LMDB.
//
//   key                              value
//   "c", first index (u64), piece    CRC-32C of key and content (u32), content
//   "r", name                        the same
//
// Numbers are big-endian, so that keys sort by index. LMDB has no checksums of its own.
import { existsSync } from 'node:fs';
import { join } from 'node:path';

import { open } from 'lmdb';
import { crc32c, fail } from 'quorumshift/storage';

/** @import { ChunkStore, StoredChunk, StoreOpenOptions, StoreWrite } from 'quorumshift/storage' */

const firstChunkKey = Buffer.from('c');
const firstRecordKey = Buffer.from('r');
const endOfRecordKeys = Buffer.from('s');
const lastPiece = 2 ** 32 - 1;

/** @implements {ChunkStore} */
export class LmdbStore {
  keepsPacked = false;
  #file;
  /** @type {import('lmdb').RootDatabase<Buffer, Buffer>} */
  #database;

  /** @param {StoreOpenOptions} options */
  constructor({ path, mode }) {
    this.#file = join(path, 'data.mdb');
    // LMDB would create an empty database in place of a lost one.
    if (mode !== 'create' && !existsSync(this.#file)) throw this.#damaged('it is missing');
    this.#database = open({
      path,
      noSubdir: false,
      readOnly: mode === 'read-only',
      encoding: 'binary',
      keyEncoding: 'binary',
      // With overlapping syncs, a commit would be reported before it is durable.
      overlappingSync: false,
    });
  }

  async records() {
    const range = this.#database.getRange({ start: firstRecordKey, end: endOfRecordKeys });
    return new Map(
      range.map(({ key, value }) => [key.toString('utf8', 1), this.#unseal(key, value)]),
    );
  }

  /**
   * Every write is durable, also those that need not be.
   * @param {StoreWrite} write
   */
  async write({ remove, chunks, records }) {
    // Sealing copies the bytes, which the caller may reuse as soon as this call returns.
    const rows = [
      ...chunks.map(({ firstIndex, piece, bytes }) =>
        sealedRow(chunkKey(firstIndex, piece), bytes),
      ),
      ...[...records].map(([name, bytes]) => sealedRow(Buffer.from(`r${name}`), bytes)),
    ];
    const database = this.#database;
    // Unlike a plain transaction, a child transaction is undone if its callback throws.
    await database.childTransaction(() => {
      if (remove !== undefined) {
        const keys = Array.from(database.getKeys(chunkRange(remove.from, remove.to)));
        for (const key of keys) database.removeSync(key);
      }
      for (const { key, value } of rows) {
        if (value === null) database.removeSync(key);
        else database.putSync(key, value);
      }
    });
  }

  /** @param {bigint} index */
  async chunkAt(index) {
    const below = { start: chunkKey(index, 0), end: firstChunkKey, reverse: true, limit: 1 };
    const [key] = this.#database.getKeys(below);
    return key === undefined ? null : key.readBigUInt64BE(1);
  }

  /** @param {{ first: bigint, to: bigint, maxBytes: number }} range */
  async *chunks({ first, to, maxBytes }) {
    /** @type {StoredChunk[]} */
    let group = [];
    let groupBytes = 0;
    // The cursor reads one version of the database, whatever is written meanwhile.
    for (const { key, value } of this.#database.getRange(chunkRange(first, to))) {
      const bytes = this.#unseal(key, value);
      if (group.length > 0 && groupBytes + bytes.length > maxBytes) {
        yield group;
        [group, groupBytes] = [[], 0];
      }
      group.push({ firstIndex: key.readBigUInt64BE(1), piece: key.readUInt32BE(9), bytes });
      groupBytes += bytes.length;
    }
    if (group.length > 0) yield group;
  }

  close() {
    return this.#database.close();
  }

  /** @param {Buffer} key @param {Buffer} value */
  #unseal(key, value) {
    const content = value.subarray(4);
    if (value.length >= 4 && value.readUInt32BE(0) === checksum(key, content)) return content;
    throw this.#damaged(`the value of key ${key.toString('hex')} does not match its checksum`);
  }

  /** @param {string} reason */
  #damaged(reason) {
    return fail('data.corrupt', { file: this.#file, offset: 0, reason });
  }
}

/** @param {bigint} index @param {number} piece */
function chunkKey(index, piece) {
  const key = Buffer.alloc(13, 'c');
  key.writeBigUInt64BE(index, 1);
  key.writeUInt32BE(piece, 9);
  return key;
}

/** @param {bigint} from @param {bigint} to inclusive */
function chunkRange(from, to) {
  return { start: chunkKey(from, 0), end: chunkKey(to, lastPiece) };
}

/** @param {Buffer} key @param {Uint8Array | null} content null removes the row */
function sealedRow(key, content) {
  if (content === null) return { key, value: null };
  const value = Buffer.concat([Buffer.alloc(4), content]);
  value.writeUInt32BE(checksum(key, value.subarray(4)));
  return { key, value };
}

/** @param {Buffer} key @param {Buffer} content */
function checksum(key, content) {
  return crc32c(content, crc32c(key));
}
