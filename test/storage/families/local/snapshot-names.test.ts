/** braft lists whatever names a service gives, and services ask for them by the same text. */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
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

test('what a snapshot does not list is named, and stays behind [FAM-9]', async () => {
  const more = { forgotten: 'f', 'deep/forgotten': 'f', 'other/forgotten': 'f' };
  const source = await replicaWith(listed, more);
  const instance = await families.open(source, 'read-only', { files });
  expect(instance.warnings).toContainEqual(
    expect.stringContaining('does not list deep/forgotten, forgotten, other, so that is not part'),
  );
  expect(instance.hazards.join()).not.toContain('list');
  const reader = await instance.snapshots.latest();
  expect(reader?.files.some(({ path }) => path.includes('forgotten'))).toBe(false);
  await reader?.close();
  await instance.close();
});
