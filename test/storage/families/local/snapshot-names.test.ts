/** braft lists whatever names a service gives, and services ask for them by the same text. */
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { afterEach, beforeEach, expect, test } from 'vitest';

import type { InstanceUris } from '../../../../storage/contracts.ts';
import { digestInstance } from '../../../../storage/equivalence/state-digest.ts';
import {
  encodeLogMeta,
  encodeSnapshotTable,
} from '../../../../storage/families/local/format/messages.ts';
import { writeProtobufFile } from '../../../../storage/families/local/format/protobuf-file.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../../storage/image/copy-state.ts';
import { fileSink } from '../../../../storage/image/image-sink.ts';
import { beginImage, fileBytes } from '../../../../storage/image/image-source.ts';
import { exportImage, importImage } from '../../../../storage/image/transfer-image.ts';
import { pad } from './braft-files.ts';

const families = defaultFamilies();
let root = '';

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-names-'));
});

afterEach(() => rm(root, { recursive: true }));

const snapshotName = `snapshot/snapshot_${pad(5)}`;
/** In the order in which braft writes them. */
const listed = ['./data', '/max_id.json', 'checkpoint', 'checkpoint/own.sst', 'data', 'deep//x'];
const content = {
  data: 'd',
  'max_id.json': '{}',
  'checkpoint/CURRENT': 'c',
  'checkpoint/inner/000001.sst': 's',
  'checkpoint/own.sst': 'o',
  'deep/x': 'x',
};

/** A replica whose snapshot at 5 lists `names`. */
async function replicaWith(names: readonly string[], more = {}): Promise<InstanceUris> {
  const directory = join(root, 'a');
  const snapshot = join(directory, snapshotName);
  for (const [path, text] of Object.entries({ ...content, ...more })) {
    await mkdir(dirname(join(snapshot, path)), { recursive: true });
    await writeFile(join(snapshot, path), text);
  }
  const meta = { lastIncludedIndex: 5n, lastIncludedTerm: 1n, peers: [], oldPeers: [] };
  const table = names.map((name, i) => ({
    name: Buffer.from(name),
    fileMeta: Buffer.from([0x0a, 1, i]),
  }));
  const message = encodeSnapshotTable({ meta, files: table });
  await writeProtobufFile(files, join(snapshot, '__raft_snapshot_meta'), message);
  await mkdir(join(directory, 'log'));
  await writeProtobufFile(files, join(directory, 'log', 'log_meta'), encodeLogMeta(6n));
  return families.expand(`local://${directory}`);
}

async function copied(from: InstanceUris, scheme: string, name: string): Promise<InstanceUris> {
  const to = families.expand(`${scheme}://${join(root, name)}`);
  const source = await families.open(from, 'read-only', { files });
  const staging = await families.stage(to, { files });
  await copyState(source, staging);
  await staging.publish();
  await source.close();
  return to;
}

async function throughImage(from: InstanceUris, name: string): Promise<InstanceUris> {
  const to = families.expand(`sqlite://${join(root, name)}`);
  const image = join(root, `${name}.qsi`);
  const source = await families.open(from, 'read-only', { files });
  await exportImage(source, await fileSink(files, image), { sourceFormatVersion: '1' });
  await source.close();
  const staging = await families.stage(to, { files });
  const begun = await beginImage(fileBytes(files, image));
  await importImage(begun, staging);
  await begun.close();
  await staging.publish();
  return to;
}

async function rootOf(uris: InstanceUris): Promise<string> {
  const instance = await families.open(uris, 'read-only', { files });
  const digest = await digestInstance(instance);
  await instance.close();
  return digest.root;
}

test('names, directories and metadata come back as they were, through every family [FAM-9] [FAM-10]', async () => {
  const source = await replicaWith(listed);
  const places = [
    source,
    await copied(source, 'rocksdb', 'b'),
    await throughImage(source, 'c'),
    await copied(families.expand(`sqlite://${join(root, 'c')}`), 'local', 'd'),
  ];
  const digests = await Promise.all(places.map(rootOf));
  expect(new Set(digests).size).toBe(1);
  for (const path of ['__raft_snapshot_meta', ...Object.keys(content)]) {
    const [before, after] = ['a', 'd'].map((name) => join(root, name, snapshotName, path));
    expect(await readFile(after ?? ''), path).toEqual(await readFile(before ?? ''));
  }
});

const inSnapshot = (replica: string, path = '') => join(root, replica, snapshotName, path);

test('unlisted files, empty directories and absent names come back as they were [FAM-9] [EQ-1]', async () => {
  const more = { forgotten: 'f', 'deep/forgotten': 'g', 'other/forgotten': 'h' };
  const source = await replicaWith([...listed, 'remote/file'], more);
  await mkdir(inSnapshot('a', 'hollow/inner'), { recursive: true });
  const places = [
    source,
    await copied(source, 'rocksdb', 'b'),
    await throughImage(families.expand(`rocksdb://${join(root, 'b')}`), 'c'),
    await copied(families.expand(`sqlite://${join(root, 'c')}`), 'local', 'd'),
  ];
  expect(new Set(await Promise.all(places.map(rootOf))).size).toBe(1);
  const namesIn = async (replica: string) =>
    (await readdir(inSnapshot(replica), { recursive: true })).toSorted();
  expect(await namesIn('d')).toEqual(['__quorumshift_absent', ...(await namesIn('a'))].toSorted());
  for (const path of ['__raft_snapshot_meta', ...Object.keys(more)]) {
    expect(await readFile(inSnapshot('d', path))).toEqual(await readFile(inSnapshot('a', path)));
  }
});

test('each unlisted file and empty directory changes the digest [EQ-1]', async () => {
  const source = await replicaWith(listed);
  const digests = [await rootOf(source)];
  for (const text of ['one', 'two']) {
    await writeFile(inSnapshot('a', 'forgotten'), text);
    digests.push(await rootOf(source));
  }
  await mkdir(inSnapshot('a', 'hollow'));
  expect(new Set([...digests, await rootOf(source)]).size).toBe(4);
});

test('a file that a copy has lost is not taken for one of its absent names [FAM-9]', async () => {
  const copy = await copied(await replicaWith([...listed, 'remote']), 'local', 'b');
  await rm(inSnapshot('b', 'deep/x'));
  await expect(rootOf(copy)).rejects.toMatchObject({ code: 'snapshot.file-missing' });
});

test.each([
  ['a symbolic link', (path: string) => symlink('data', path)],
  ['a pipe', async (path: string) => void execFileSync('mkfifo', [path])],
  [
    'a name that is not UTF-8',
    (path: string) => writeFile(Buffer.from(`${path}\xff`, 'latin1'), ''),
  ],
])('%s is refused by a copy and an export, until it is removed [FAM-10]', async (_, make) => {
  const source = await replicaWith(listed);
  await mkdir(inSnapshot('a', 'odd'));
  await make(inSnapshot('a', 'odd/entry'));
  const message = expect.stringContaining(inSnapshot('a', 'odd/entry'));
  const refusal = { code: 'snapshot.unsupported-file', message };
  await expect(copied(source, 'local', 'b')).rejects.toMatchObject(refusal);
  await expect(throughImage(source, 'c')).rejects.toMatchObject(refusal);
  await rm(inSnapshot('a', 'odd'), { recursive: true });
  await copied(source, 'local', 'd');
});

test('a family that does not know listings is refused them [FAM-9]', async () => {
  const uris = await replicaWith(listed, { forgotten: 'f' });
  const source = await families.open(uris, 'read-only', { files });
  const staging = await families.stage(families.expand(`local://${root}/b`), { files });
  const begin = staging.snapshot.bind(staging);
  staging.snapshot = async (meta) => {
    const { keepsListing: _, ...ofReleasedContract } = await begin(meta);
    return ofReleasedContract;
  };
  const code = 'snapshot.listing-unsupported';
  await expect(copyState(source, staging)).rejects.toMatchObject({ code });
  await Promise.all([source.close(), staging.close()]);
});
