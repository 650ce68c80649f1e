/**
 * The cost of opening `rocksdb`, paired with another build's, which may be that of a release:
 * `node dist/bench/rocksdb-opening.js <the other dist directory>`.
 */
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import type { Family, OpenMode } from '../storage/contracts.ts';
import { rocksdbFamily } from '../storage/families/rocksdb/family.ts';
import { nodeFileLayer as files } from '../storage/files/node-file-layer.ts';
import { applyToInstance } from '../storage/testing/state-model.ts';

const pairs = 21;

/** Opens a database whose write-ahead log has this many entries of 4 KiB. */
async function openingMs(family: Family, mode: OpenMode, entries: number): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-opening-'));
  const uris = family.expand(`rocksdb://${directory}/n1`);
  const writer = await rocksdbFamily.open(uris, 'create', { files });
  const list = Array.from({ length: entries }, (_, i) => {
    return { index: BigInt(i + 1), term: 1n, type: 2, payload: randomBytes(4096) };
  });
  await applyToInstance(writer, { entries: { after: 0n, list } });
  await writer.close();
  if (entries === 0) await (await rocksdbFamily.open(uris, 'read-write', { files })).close();
  const begun = performance.now();
  const instance = await family.open(uris, mode, { files });
  const ms = performance.now() - begun;
  await instance.close();
  await rm(directory, { recursive: true });
  return ms;
}

const module = resolve(process.argv[2] ?? 'dist', 'storage/families/rocksdb/family.js');
const other = ((await import(module)) as { rocksdbFamily: Family }).rocksdbFamily;
const median = (values: number[]) => values.toSorted((a, b) => a - b)[pairs >> 1]?.toFixed(2);

for (const mode of ['read-only', 'read-write'] as const) {
  for (const entries of [0, 20, 1500]) {
    const [times, ratios]: [number[], number[]] = [[], []];
    for (let pair = 0; pair < pairs; pair += 1) {
      const ms = await openingMs(rocksdbFamily, mode, entries);
      times.push(ms);
      ratios.push(ms / (await openingMs(other, mode, entries)));
    }
    console.log(`${mode}, ${entries} entries: ${median(times)} ms, ratio ${median(ratios)}`);
  }
}
