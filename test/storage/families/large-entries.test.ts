import { match, ok, strictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { afterAll, beforeAll, describe, test } from 'vitest';

import type { Family } from '../../../storage/contracts.ts';
import type { ChunkStore, StoreOpenOptions } from '../../../storage/engines/chunk-store.ts';
import { cutLargeEntry } from '../../../storage/engines/large-entries.ts';
import { batchOf, type LogEntry } from '../../../storage/entry-batch.ts';
import { localFamily } from '../../../storage/families/local/family.ts';
import { openRocksDbStore } from '../../../storage/families/rocksdb/engine.ts';
import { rocksdbFamily } from '../../../storage/families/rocksdb/family.ts';
import { openSqliteStore } from '../../../storage/families/sqlite/engine.ts';
import { sqliteFamily } from '../../../storage/families/sqlite/family.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import {
  entriesOf,
  rejectsWith,
  withSubject,
  type ConformanceEnv,
} from '../../../storage/testing/conformance-env.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';

const context = { files: nodeFileLayer };
const mebibyte = 1024 * 1024;
const copiedBytes = 48 * mebibyte;
let root = '';
let places = 0;

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-large-'));
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

function freshPath(): string {
  return join(root, String(++places));
}

function large(index: bigint, term = 1n): LogEntry {
  return { index, term, type: 2, payload: randomBytes(8 * mebibyte + Number(term)) };
}

interface Engine {
  readonly family: Family;
  readonly openStore: (options: StoreOpenOptions) => Promise<ChunkStore>;
}

const engines: readonly (Engine & { readonly name: string })[] = [
  { name: 'rocksdb', family: rocksdbFamily, openStore: openRocksDbStore },
  { name: 'sqlite', family: sqliteFamily, openStore: openSqliteStore },
];

async function formatOf({ openStore }: Engine, path: string): Promise<string> {
  const store = await openStore({ path: join(path, 'db'), mode: 'read-only', bulk: false });
  const records = await store.records();
  await store.close();
  return records.get('format')?.toString() ?? 'none';
}

describe.each(engines)('a large entry in $name', (engine) => {
  const { family } = engine;
  const urisOf = (path: string) => family.expand(`${family.name}://${path}`);
  const env: ConformanceEnv = { family, uris: () => urisOf(freshPath()), context };

  test('appended, cut off, and replaced by one and by others: the log is as acknowledged [LOG-1]', async () => {
    await withSubject(env, async (subject) => {
      const append = (after: bigint, list: readonly LogEntry[]) => ({ entries: { after, list } });
      await subject.apply(append(0n, [...entriesOf(1n, 3n), large(4n), ...entriesOf(5n, 6n)]));
      await subject.apply({ truncate: { lastKept: 4n } });
      await subject.apply(append(4n, [large(5n)]));
      await subject.reopen();
      // In one mutation with what takes its place.
      const replaced = { truncate: { lastKept: 3n }, ...append(3n, [large(4n, 2n)]) };
      await subject.apply(replaced);
      await subject.check();
      await subject.apply({ truncate: { lastKept: 3n } });
      await subject.apply(append(3n, entriesOf(4n, 40n, 3n)));
      await subject.apply({ truncate: { firstKept: 20n } });
    });
  });

  test('an append that a crash has ended between its pieces: nothing of it counts [BOOT-4]', async () => {
    const path = freshPath();
    const instance = await family.open(urisOf(path), 'create', context);
    await applyToInstance(instance, { entries: { after: 0n, list: entriesOf(1n, 3n) } });
    await instance.close();
    const store = await engine.openStore({
      path: join(path, 'db'),
      mode: 'read-write',
      bulk: false,
    });
    const [, ...pieces] = cutLargeEntry(batchOf([large(4n)])) ?? [];
    ok(pieces.length > 1);
    await store.write({ chunks: pieces.slice(0, -1), records: new Map(), durable: true });
    await store.close();
    const again = await family.open(urisOf(path), 'read-write', context);
    strictEqual(again.state().lastIndex, 3n);
    // Its place comes to lie inside a chunk, then at the beginning of one, then it is large again.
    await applyToInstance(again, { truncate: { lastKept: 2n } });
    await applyToInstance(again, { entries: { after: 2n, list: entriesOf(3n, 9n, 2n) } });
    for (const last of [9n, 4n]) {
      strictEqual((await dumpState(again)).entries.length, Number(last));
      let found = 0;
      for await (const batch of again.read(last, last)) found += batch.count;
      strictEqual(found, 1);
      await applyToInstance(again, { truncate: { lastKept: 3n } });
      await applyToInstance(again, { entries: { after: 3n, list: [large(4n, 2n)] } });
    }
    await again.close();
  });

  test('one of its bytes changed on disk: refused [FAM-11]', async () => {
    const path = freshPath();
    const instance = await family.open(urisOf(path), 'create', context);
    const entry = large(1n);
    await applyToInstance(instance, { entries: { after: 0n, list: [entry] } });
    await instance.close();
    await changeByteOf(join(path, 'db'), entry.payload);
    await rejectsWith('data.corrupt', async () => {
      const damaged = await family.open(urisOf(path), 'read-only', context);
      try {
        await dumpState(damaged);
      } finally {
        await damaged.close();
      }
    });
  });

  test('the length in a damaged header is not believed: refused [FAM-11]', async () => {
    const path = freshPath();
    const instance = await family.open(urisOf(path), 'create', context);
    await applyToInstance(instance, { entries: { after: 0n, list: entriesOf(1n, 1n) } });
    await instance.close();
    const store = await engine.openStore({
      path: join(path, 'db'),
      mode: 'read-write',
      bulk: false,
    });
    const bytes = Buffer.alloc(64, 0xff);
    const chunks = [{ firstIndex: 1n, piece: 0, bytes }];
    await store.write({ chunks, records: new Map(), durable: true });
    await store.close();
    await rejectsWith('data.corrupt', async () => {
      const damaged = await family.open(urisOf(path), 'read-only', context);
      try {
        await dumpState(damaged);
      } finally {
        await damaged.close();
      }
    });
  });

  // New RocksDB databases have a format that includes pieces.
  test.runIf(family === sqliteFamily)(
    'only a database that has had one is of the format that earlier releases refuse',
    async () => {
      const path = freshPath();
      const instance = await family.open(urisOf(path), 'create', context);
      const list = [{ index: 1n, term: 1n, type: 2, payload: randomBytes(7 * mebibyte) }];
      await applyToInstance(instance, { entries: { after: 0n, list } });
      await instance.close();
      const usual = `quorumshift-${family.name}/${family.formatVersion}`;
      strictEqual(await formatOf(engine, path), usual);
      const again = await family.open(urisOf(path), 'read-write', context);
      await applyToInstance(again, { entries: { after: 1n, list: [large(2n)] } });
      await again.close();
      for (let opened = 0; opened < 2; opened += 1) {
        const newer = `quorumshift-${family.name}/${Number(family.formatVersion) + 1}`;
        strictEqual(await formatOf(engine, path), newer);
        await (await family.open(urisOf(path), 'read-write', context)).close();
      }
    },
  );

  test('copied in and out: takes less memory than a copy in each layer would', async () => {
    const bytes = await memoryToCopy(`${family.name}://${freshPath()}`);
    // In one piece it takes more than five times its size; in pieces some two to three and a half.
    ok(bytes < 4.5 * copiedBytes, `it takes ${bytes} bytes`);
  });
});

/** How much more an instance with a large entry takes than one without, in bytes. */
async function memoryToCopy(place: string): Promise<number> {
  const sources: string[] = [];
  for (const payload of [Buffer.alloc(1), randomBytes(copiedBytes)]) {
    const uri = `local://${freshPath()}`;
    const source = await localFamily.open(localFamily.expand(uri), 'create', context);
    const entries = { after: 0n, list: [{ index: 1n, term: 1n, type: 2, payload }] };
    await applyToInstance(source, { entries });
    await source.close();
    sources.push(uri);
  }
  const script = resolve('dist/test/storage/families/copying-process.js');
  const child = spawn(process.execPath, [script, ...sources, place], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  await once(child, 'close');
  match(output, /^\d+$/);
  return Number(output);
}

/** Changes one byte of the content, in whatever file it lies. */
async function changeByteOf(directory: string, content: Uint8Array): Promise<void> {
  for (const name of await readdir(directory)) {
    const file = join(directory, name);
    const bytes = await readFile(file);
    // Files cut long content at their own places, so one of these may be in two parts.
    for (const from of [5_000_000, 5_000_100, 5_000_200]) {
      const at = bytes.indexOf(content.subarray(from, from + 16));
      if (at < 0) continue;
      bytes.writeUInt8((bytes[at] ?? 0) ^ 0x41, at);
      return writeFile(file, bytes);
    }
  }
  throw new Error('the content is in no file');
}
