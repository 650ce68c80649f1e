import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { readLedger } from '../../../activities/hooks/hook-ledger.ts';
import { stampOf } from '../../../storage/binding/record/generation-stamp.ts';
import { connect } from '../../../storage/engines/sqlite-connection.ts';
import { readProof } from '../../../storage/equivalence/proof.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { readSealed, writeSealed } from '../../../storage/files/checksummed-json.ts';
import { makeDirectories, readWhole, writeDurably } from '../../../storage/files/durable-files.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { readStagingMarker } from '../../../storage/files/staging-marker.ts';
import { Watermark } from '../../../storage/replication/recovery/watermark.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { recordStoreOf } from '../../activities/steps/machine-invariants.ts';

interface Kind {
  readonly format: string;
  readonly file: string;
  readonly read: (files: FileLayer) => Promise<unknown>;
}

const families = defaultFamilies();

const kinds: Kind[] = [
  {
    format: 'quorumshift-generation',
    file: '/a/quorumshift-generation.json',
    read: (files) => stampOf({ files, families, uris: families.expand('sqlite:///a') }),
  },
  {
    format: 'quorumshift-staging',
    file: '/a/quorumshift-staging.json',
    read: (files) => readStagingMarker(files, '/a'),
  },
  {
    format: 'quorumshift-watermark',
    file: '/a/watermark.json',
    read: (files) => Watermark.open(files, '/a/watermark.json'),
  },
  {
    format: 'quorumshift-proof',
    file: '/a/proof.json',
    read: (files) => readProof(files, '/a/proof.json'),
  },
  {
    format: 'quorumshift-hooks',
    file: '/a/hooks.json',
    read: (files) => readLedger(files, '/a/hooks.json'),
  },
];

async function write(files: FileLayer, path: string, format: string): Promise<Buffer> {
  const bytes = Buffer.from(JSON.stringify({ format, added: 'since' }));
  await writeDurably(files, path, bytes);
  return bytes;
}

describe('a file that a newer release wrote', () => {
  test.each(kinds)('$format is refused as newer, not as damaged', async (kind) => {
    const files = new CrashFileLayer(1);
    await makeDirectories(files, '/a');
    await write(files, kind.file, `${kind.format}/10`);
    await expect(kind.read(files)).rejects.toMatchObject({
      code: 'format.newer',
      message: expect.stringContaining(`${kind.format}/10`),
    });
    for (const damaged of [`${kind.format}/`, 'another/2']) {
      await write(files, kind.file, damaged);
      await expect(kind.read(files)).rejects.toMatchObject({ code: 'data.corrupt' });
    }
  });

  test('nor is a sealed one, or a database, taken for a damaged one', async () => {
    const files = new CrashFileLayer(1);
    await makeDirectories(files, '/a');
    await writeSealed(files, '/a/vote', { format: 'quorumshift-vote/2', value: {} });
    const newer = { code: 'format.newer' };
    await expect(readSealed(files, '/a/vote', 'quorumshift-vote/1')).rejects.toMatchObject(newer);

    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-newer-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const uris = families.expand(`sqlite://${directory}/a`);
    await (await families.open(uris, 'create', { files: nodeFileLayer })).close();
    const database = connect(join(directory, 'a/db/state.sqlite'), (db) => db);
    const format = Buffer.from('quorumshift-sqlite/9').toString('hex');
    database.exec(`UPDATE record SET value = x'${format}' WHERE name = 'format'`);
    database.close();
    const opened = families.open(uris, 'read-only', { files: nodeFileLayer });
    await expect(opened).rejects.toMatchObject(newer);
  });

  test('a binding record is not repaired with an older copy', async () => {
    const files = new CrashFileLayer(1);
    const store = recordStoreOf(files);
    const { root, record } = store.directory;
    await makeDirectories(files, root);
    const bytes = await write(files, record, 'quorumshift-binding/3');
    for (const refused of [store.read(), store.repair('tests')]) {
      await expect(refused).rejects.toMatchObject({ code: 'format.newer' });
    }
    expect(await readWhole(files, record, 4096)).toEqual(bytes);
  });
});
