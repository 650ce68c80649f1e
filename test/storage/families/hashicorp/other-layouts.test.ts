import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, test } from 'vitest';

import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { openNamed, requireOwnName } from '../../../../storage/uris/open-checked-family.ts';
import { BoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import {
  BoltWriter,
  createBoltFile,
} from '../../../../storage/families/hashicorp/bbolt/bolt-writer.ts';
import type { Item } from '../../../../storage/families/hashicorp/bbolt/pages.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { number, opened, scratch } from './raft-directories.ts';

type Layout = Record<string, string | Record<string, Item[]>>;

const entry = Buffer.from('\x84\xa4Data\xc0\xa5Index\x01\xa4Term\x01\xa4Type\x01', 'latin1');
const log = { conf: [], logs: [{ key: number(1n).toString('latin1'), value: entry }] };
const stable = { conf: [{ key: 'CurrentTerm', value: number(2n) }], logs: [] };
const twoFiles = { 'logs.dat': log, 'stable.dat': stable };

async function directoryWith(layout: Layout): Promise<string> {
  const directory = await scratch();
  for (const [name, content] of Object.entries(layout)) {
    const path = join(directory, name);
    await mkdir(dirname(path), { recursive: true });
    if (typeof content === 'string') {
      await writeFile(path, content);
      continue;
    }
    await createBoltFile(files, path);
    const handle = await files.open(path, 'read-write');
    const writer = await BoltWriter.of(await BoltFile.of(handle, path), new Map());
    for (const [bucket, items] of Object.entries(content))
      await writer.bucket(bucket).replace(items);
    await writer.commit({ listsAll: true, published: () => {} });
    await handle.close();
  }
  return directory;
}

test.each<[string, string, Layout]>([
  ['boltdb://DIR', 'has logs.dat, stable.dat', twoFiles],
  ['wal://DIR', 'has logs.dat, stable.dat', twoFiles],
  ['boltdb://DIR/logs.dat', 'is a BoltDB file', twoFiles],
  ['boltdb://DIR', 'the vote are in stable.dat', { 'raft.db': log, 'stable.dat': stable }],
  ['boltdb://DIR', 'the log is in logs.dat', { 'raft.db': stable, 'logs.dat': log }],
  ['boltdb://DIR', 'not a small side file', { 'raft.db': log, 'stable/MANIFEST': 'Bdgr' }],
  ['boltdb://DIR', 'neither the bucket', { 'raft.db': { entries: log.logs } }],
  ['boltdb://DIR', 'has raft.db/', { 'raft.db/MANIFEST': 'Bdgr' }],
  ['boltdb://DIR', 'has log', { 'log/MANIFEST': 'Bdgr' }],
  ['local://DIR', 'log/MANIFEST, but none of braft', { 'log/MANIFEST': 'Bdgr' }],
])('%s is refused with "%s" and the Go guide [FAM-14]', async (uri, text, layout) => {
  const directory = await directoryWith(layout);
  const before = await readdir(directory, { recursive: true });
  for (const mode of ['read-only', 'read-write'] as const) {
    await expect(opened(uri.replace('DIR', directory), () => {}, { mode })).rejects.toMatchObject({
      message: expect.stringContaining(text),
      definition: { remedy: expect.stringContaining('go-integration.md#adopt-a-node') },
    });
  }
  expect(await readdir(directory, { recursive: true })).toEqual(before);
});

test('a backup beside an empty log is a side file, and a lost raft.db is missing', async () => {
  const backup = { conf: stable.conf, logs: log.logs };
  const directory = await directoryWith({ 'raft.db': stable, backup, 'peers.info': 'text' });
  const term = () => opened(`boltdb://${directory}`, (instance) => instance.state().meta.term);
  expect(await term()).toBe(2n);
  for (const name of ['raft.db', 'backup']) await rm(join(directory, name));
  await expect(term()).rejects.toMatchObject({ code: 'instance.missing' });
});

test.each(['local', 'rocksdb', 'sqlite'])(
  '%s is neither missing nor created beside a stable store [FAM-14]',
  async (scheme) => {
    const families = defaultFamilies();
    const uris = families.expand(`${scheme}://${await directoryWith(twoFiles)}`);
    const refusal = { code: 'instance.unknown-layout' };
    await expect(openNamed(families, uris, { files })).rejects.toMatchObject(refusal);
    await expect(requireOwnName(families, uris, { files })).rejects.toMatchObject(refusal);
    const own = await directoryWith({ 'data.db': { entries: log.logs } });
    await requireOwnName(families, families.expand(`${scheme}://${own}`), { files });
  },
);
