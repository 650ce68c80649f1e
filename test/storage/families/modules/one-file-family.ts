/** Families that rewrite one file at each write: a correct one, and one for each fault. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';

import {
  crc32c,
  engineFamily,
  engineLimits,
  fail,
  type ChunkStore,
  type Family,
  type StoredChunk,
  type StoreOpenOptions,
  type StoreWrite,
} from '../../../../library/storage.ts';

interface Faults {
  /** Such a write is acknowledged first, and saved a moment later. */
  readonly isLate?: (write: StoreWrite) => boolean;
  readonly onDamage?: () => void;
}

interface Content {
  chunks: StoredChunk[];
  readonly records: Map<string, Buffer>;
}

function load(file: string, { onDamage }: Faults): Content {
  const bytes = readFileSync(file);
  if (bytes.readUInt32BE() !== crc32c(bytes.subarray(4))) {
    if (onDamage === undefined) throw fail('data.corrupt', { file, offset: 0, reason: 'checksum' });
    onDamage();
  }
  return deserialize(bytes.subarray(4)) as Content;
}

function openStore({ path, mode }: StoreOpenOptions, faults: Faults): ChunkStore {
  const file = join(path, 'store');
  const held: Content = mode === 'create' ? { chunks: [], records: new Map() } : load(file, faults);
  let isClosed = false;
  const save = () => {
    if (isClosed || mode === 'read-only') return;
    const bytes = Buffer.concat([Buffer.alloc(4), serialize(held)]);
    bytes.writeUInt32BE(crc32c(bytes.subarray(4)));
    writeFileSync(`${file}.tmp`, bytes);
    renameSync(`${file}.tmp`, file);
  };
  return {
    keepsPacked: false,
    records: async () => held.records,
    write: async (write) => {
      const { from, to } = write.remove ?? { from: 1n, to: 0n };
      const replaced = new Set(write.chunks.map(({ firstIndex }) => firstIndex));
      held.chunks = [
        ...held.chunks
          .filter(({ firstIndex }) => firstIndex < from || firstIndex > to)
          .filter(({ firstIndex }) => !replaced.has(firstIndex)),
        ...write.chunks.map((chunk) => ({ ...chunk, bytes: Buffer.from(chunk.bytes) })),
      ].toSorted((a, b) => Number(a.firstIndex - b.firstIndex));
      for (const [name, value] of write.records) {
        if (value === null) held.records.delete(name);
        else held.records.set(name, Buffer.from(value));
      }
      if (faults.isLate?.(write) === true) setImmediate(save);
      else save();
    },
    chunkAt: async (index) =>
      held.chunks.findLast(({ firstIndex }) => firstIndex <= index)?.firstIndex ?? null,
    async *chunks({ first, to }) {
      for (const chunk of held.chunks) {
        if (chunk.firstIndex < first || chunk.firstIndex > to) continue;
        yield [{ ...chunk, bytes: Buffer.from(chunk.bytes) }];
      }
    },
    close: async () => {
      if (isClosed) throw new Error('the store is closed twice');
      save();
      isClosed = true;
    },
  };
}

function familyWith(name: string, faults: Faults): Family {
  const open = async (options: StoreOpenOptions) => openStore(options, faults);
  return engineFamily({ name, formatVersion: '1', limits: engineLimits, openStore: open });
}

export const correct = familyWith('correct', {});
export const lateEntries = familyWith('late-entries', {
  isLate: ({ chunks }) => chunks.length > 0,
});
export const lateVote = familyWith('late-vote', { isLate: ({ records }) => records.has('meta') });
export const lateRemoval = familyWith('late-removal', {
  isLate: ({ remove }) => remove !== undefined,
});
export const unchecked = familyWith('unchecked', { onDamage: () => {} });
