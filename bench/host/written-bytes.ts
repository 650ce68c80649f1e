/** How many bytes RocksDB writes for each one that is appended, with its log and compactions. */
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';

import { batchOf, EntryType } from '../../storage/entry-batch.ts';
import { rocksdbFamily } from '../../storage/families/rocksdb/family.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import type { Figure } from './figures.ts';
import type { Setting } from './setting.ts';

const entryBytes = 64 * 1024;

export async function measureWrittenBytes({
  work,
  quick,
}: Pick<Setting, 'work' | 'quick'>): Promise<Figure[]> {
  const entries = quick ? 512 : 4096;
  const uris = rocksdbFamily.expand(`rocksdb://${work}/written`);
  const instance = await rocksdbFamily.open(uris, 'create', { files });
  const before = await writtenBytes();
  for (let index = 1n; index <= entries; index += 1n) {
    const entry = { index, term: 1n, type: EntryType.DATA, payload: randomBytes(entryBytes) };
    await instance.apply({ entries: { after: index - 1n, batches: [batchOf([entry])] } });
  }
  await instance.close();
  const samples = [((await writtenBytes()) - before) / (entries * entryBytes)];
  return [
    { name: 'bytes written for each byte appended', unit: 'ratio', samples, aim: { atMost: 2.5 } },
  ];
}

async function writtenBytes(): Promise<number> {
  return Number(/^wchar: (\d+)/m.exec(await readFile('/proc/self/io', 'utf8'))?.[1]);
}
