/** Every way into a `raft.db` keeps the time format of the program that wrote the source. */
import { copyFile, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { describe, expect, test } from 'vitest';

import { gatherFindings } from '../../../../activities/preflight/findings.ts';
import { checkTimeFormat } from '../../../../activities/preflight/time-format-check.ts';
import type { Instance, StagingInstance } from '../../../../storage/contracts.ts';
import { batchOf } from '../../../../storage/entry-batch.ts';
import {
  withBoltFile,
  type Bucket,
} from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../../storage/image/copy-state.ts';
import { importImage } from '../../../../storage/image/transfer-image.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
} from '../../../activities/steps/machine-driver.ts';
import { imageOf, piecesOf } from '../../image/sample-state.ts';
import { copyBetween } from './copy-between.ts';
import { opened, raftEntry, scratch, unpack } from './raft-directories.ts';

const families = defaultFamilies();
const nomad = 'boltdb-nomad-1.11-killed';
const remembered = 'quorumshift-time-format';

/** Lists the formats in the directory's log, by the byte after the field's name. */
function formatsIn(directory: string): Promise<string[]> {
  return withBoltFile(files, `${directory}/raft.db`, async (file) => {
    const items = await file.items((await file.buckets()).get('logs') as Bucket);
    const formats = items.map(({ value }) => {
      if (value.toString('latin1', 2, 12) !== 'AppendedAt') return 'none';
      return value[12] === 0xaf ? 'long' : 'short';
    });
    return [...new Set(formats)];
  });
}

async function appendTo(instance: Instance): Promise<void> {
  const { lastIndex: after, meta } = instance.state();
  await instance.apply({
    entries: { after, batches: [batchOf([raftEntry(after + 1n, meta.term)])] },
  });
}

const append = (uri: string): Promise<void> => opened(uri, appendTo, { mode: 'read-write' });

/** Appends as 0.9.0 did: a long time, and nothing that remembers the format. */
async function appendAsEarlierRelease(directory: string): Promise<void> {
  await append(`boltdb://${directory}?time=long`);
  await rm(`${directory}/${remembered}`);
}

async function staged(
  uri: string,
  use: (staging: StagingInstance) => Promise<unknown>,
): Promise<void> {
  const staging = await families.stage(families.expand(uri), { files });
  try {
    await use(staging);
  } finally {
    await staging.close();
  }
}

async function planWarnings(source: string, target: string): Promise<string[]> {
  const { findings, check } = gatherFindings();
  const sides = { source: families.expand(source), target: families.expand(target) };
  await checkTimeFormat({ files, families }, { ...sides, mode: 'stopped' }, check);
  return findings.map(({ status, remedy }) => `${status}: ${remedy}`);
}

describe('the time format [FAM-15]', () => {
  test.for(['boltdb', 'wal', 'rocksdb', 'sqlite', 'local'])(
    'survives a stay in %s',
    async (family) => {
      const source = await unpack(nomad);
      const [between, back] = [`${family}://${source}-between`, `boltdb://${source}-back`];
      expect(await planWarnings(`boltdb://${source}`, between)).toEqual([]);
      await copyBetween(`boltdb://${source}`, between);
      await append(between);
      expect(await planWarnings(between, back)).toEqual([]);
      await copyBetween(between, back);
      expect(await formatsIn(`${source}-back`)).toEqual(['short']);
    },
  );

  test('is not added for a program that is older than the field', async () => {
    const source = await unpack('boltdb-consul-1.7-gap');
    await copyBetween(`boltdb://${source}`, `boltdb://${source}-copy`);
    expect(await formatsIn(`${source}-copy`)).toEqual(['none']);
  });

  test('survives a writer that empties the log, and restarts', async () => {
    const source = await unpack(nomad);
    await opened(`boltdb://${source}`, (one) => one.apply({ reset: 901n }), { mode: 'read-write' });
    await append(`boltdb://${source}`);
    expect(await formatsIn(source)).toEqual(['short']);
    expect(await readFile(`${source}/${remembered}`)).toEqual(
      await readFile('test/golden/time-format-1.txt'),
    );
  });

  test('needs no free space at the first opening, and is remembered later', async () => {
    const source = await unpack(nomad);
    let isFull = true;
    const noSpace = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    const open: typeof files.open = (path, mode) =>
      isFull && mode === 'create' ? Promise.reject(noSpace) : files.open(path, mode);
    const uris = families.expand(`boltdb://${source}`);
    const instance = await families.open(uris, 'read-write', { files: { ...files, open } });
    await appendTo(instance);
    expect(await readdir(source)).not.toContain(remembered);
    isFull = false;
    await appendTo(instance);
    await instance.close();
    expect(await readFile(`${source}/${remembered}`, 'utf8')).toBe('short\n');
    expect(await formatsIn(source)).toEqual(['short']);
  });

  test('is short in the copy of a mixed file, wherever its short time is', async () => {
    const source = `${await scratch()}/raft`;
    await opened(`boltdb://${source}`, appendTo, { mode: 'create' });
    await append(`boltdb://${source}?time=short`);
    await appendAsEarlierRelease(source);
    expect(await formatsIn(source)).toEqual(['long', 'short']);
    await copyBetween(`boltdb://${source}`, `boltdb://${source}-copy`);
    expect(await formatsIn(`${source}-copy`)).toEqual(['short']);
  });

  test('follows the log if a program has run since it was remembered', async () => {
    const source = await unpack(nomad);
    await copyBetween(`boltdb://${source}`, `boltdb://${source}-long?time=long`);
    await copyFile('test/golden/time-format-1.txt', `${source}-long/${remembered}`);
    expect(await opened(`boltdb://${source}-long`, (one) => one.timeFormat?.())).toBe('long');
  });

  test.for(['boltdb', 'sqlite'])(
    'is unknown in a %s that only Quorumshift wrote, and the remedy works',
    async (family) => {
      const root = await scratch();
      const source = `${family}://${root}/a`;
      await opened(source, appendTo, { mode: 'create' });
      await writeFile(`${root}/a/${remembered}`, 'damaged');
      const advice = [expect.stringContaining('?time=short')];
      expect(await planWarnings(source, `boltdb://${root}/b`)).toEqual(advice);
      const guessed = await copyBetween(source, `boltdb://${root}/b`);
      expect([guessed.warnings, await formatsIn(`${root}/b`)]).toEqual([advice, ['long']]);
      expect(guessed.warnings?.[0]).toContain('copy to a new path');
      await append(`boltdb://${root}/b`);
      expect(await planWarnings(`boltdb://${root}/b`, `boltdb://${root}/c`)).toEqual(advice);

      const target = `boltdb://${root}/c?time=short`;
      expect(await planWarnings(`${source}?time=short`, target)).toEqual([]);
      const told = await copyBetween(source, target);
      expect([told.warnings, await formatsIn(`${root}/c`)]).toEqual([undefined, ['short']]);
      expect(told.digest.root).toBe(guessed.digest.root);
    },
  );

  test.for(['time=15', 'time=', 'time=short&time=long'])('is not "%s"', (option) => {
    expect(() => families.expand(`boltdb:///a?${option}`)).toThrow(/time/);
  });

  test('travels in an image of version 1.3', async () => {
    const root = await scratch();
    await opened(`boltdb://${root}/a?time=short`, appendTo, { mode: 'create' });
    const golden = await readFile('test/golden/short-times-1.3.image');
    expect(await opened(`boltdb://${root}/a`, imageOf)).toEqual(golden);
    await staged(`boltdb://${root}/b`, (staging) => importImage(piecesOf(golden), staging));
    expect(await formatsIn(`${root}/b`)).toEqual(['short']);
  });

  test('makes a copy start over that an earlier release began in another format', async () => {
    const source = await unpack(nomad);
    const target = `${source}-copy`;
    await opened(`boltdb://${source}`, async (instance) => {
      await staged(`boltdb://${target}?time=long`, (staging) => copyState(instance, staging));
      await rm(`${target}/${remembered}`);
      await staged(`boltdb://${target}`, (staging) => copyState(instance, staging));
    });
    await staged(`boltdb://${target}`, (staging) => staging.publish());
    expect(await formatsIn(target)).toEqual(['short']);
  });

  test.for([
    ['a compaction', 'boltdb://$/raft', ''],
    ['a wrong option', 'boltdb://$/raft?time=long', ''],
    ['a migration that an earlier release began', 'wal://$/raft', `raft/${remembered}`],
    ['a migration whose source is lost', 'wal://$/raft', 'raft.quorumshift-m1-source/raft.db'],
  ] as const)('is kept by the rollback of %s', async ([name, uri, lost]) => {
    const root = await scratch();
    const directory = await unpack(nomad, `${root}/data`);
    const target = uri.replace('$', dirname(directory));
    const sides = {
      source: families.expand(`boltdb://${directory}`),
      target: families.expand(target),
    };
    const plain = migrationInput('m1', sides);
    const input = uri.startsWith('wal')
      ? plain
      : { ...plain, policy: { ...plain.policy, compact: true as const } };
    const lastIndex = () => opened(sides.source.log, (one) => one.state().lastIndex);
    const before = await lastIndex();
    const duringSoak = async () => {
      await append(target);
      if (lost !== '') await rm(`${root}/data/${lost}`);
    };
    const context = machineContext(files, { root, families });
    await new MachineDriver(context, { name, input, duringSoak, rollbackAt: 'soak' }).drive();
    expect([await lastIndex(), await formatsIn(directory)]).toEqual([before + 1n, ['short']]);
  });
});
