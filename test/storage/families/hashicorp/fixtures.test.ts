/** Directories that Consul, Nomad, Vault and the libraries wrote. */
import { readdirSync } from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { copyOffline } from '../../../../storage/binding/offline/offline-copy.ts';
import { digestInstance } from '../../../../storage/equivalence/state-digest.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { runCli } from '../../../cli/run-cli.ts';
import { missing } from '../../../setup/toolchain.ts';
import {
  entriesAsLibrary,
  expectedOf,
  formatOf,
  libraryDump,
  opened,
  oracle,
  unpack,
} from './raft-directories.ts';

const families = defaultFamilies();
const names = readdirSync('test/fixtures/hashicorp')
  .filter((name) => name.endsWith('.tar.gz'))
  .map((name) => name.slice(0, -'.tar.gz'.length));

function optionsOf(name: string): string {
  if (/vault|openbao/.test(name)) return '?snapshots=external';
  return name.includes('odd-values') ? '?numbers=app/counter&bytes=app/eight-bytes' : '';
}

async function copy(source: string, target: string): Promise<void> {
  await copyOffline({
    source: families.expand(source),
    target: { families, files, uris: families.expand(target) },
    force: false,
    during: (_pass, work) => work({}),
  });
}

async function entriesBehindGaps(name: string) {
  const { entries, gaps } = await expectedOf(name);
  return entries.filter(({ index }) => BigInt(index) > BigInt(gaps.at(-1)?.to ?? 0));
}

describe.each(names)('%s', (name) => {
  const format = formatOf(name);
  const other = format === 'wal' ? 'boltdb' : 'wal';
  const options = optionsOf(name);

  test('is read as the libraries read it [FAM-12]', async () => {
    const expected = await expectedOf(name);
    await opened(`${format}://${await unpack(name)}${options}`, async (instance) => {
      expect(await entriesAsLibrary(instance)).toEqual(await entriesBehindGaps(name));
      const { meta, snapshot } = instance.state();
      expect(meta.term).toBe(BigInt(expected.currentTerm) || 1n);
      const hasVoted = expected.lastVoteTerm === expected.currentTerm;
      expect(meta.votedFor && Buffer.from(meta.votedFor).toString()).toBe(
        hasVoted ? expected.lastVoteCand : null,
      );
      const configuration = snapshot?.auxiliary.get('Configuration');
      expect(configuration && Buffer.from(configuration).toString('hex')).toBe(
        expected.snapshots[0]?.configurationHex,
      );
      expect(instance.hazards).toEqual([]);
    });
  });

  test.skipIf(missing('go'))(
    'goes to the other format and back through a database, and the libraries go on writing [FAM-3] [FAM-12]',
    async () => {
      const source = await unpack(name);
      const at = (place: string) => join(dirname(source), place);
      const database = `${format === 'wal' ? 'sqlite' : 'rocksdb'}://${at('database')}`;
      await copy(`${format}://${source}${options}`, `${other}://${at('there')}${options}`);
      await copy(`${other}://${at('there')}${options}`, database);
      await copy(database, `${format}://${at('back')}${options}`);
      const expected = await expectedOf(name);
      for (const [as, directory] of [
        [other, at('there')],
        [format, at('back')],
      ] as const) {
        const dump = await libraryDump(as, directory);
        expect(dump.entries).toEqual(await entriesBehindGaps(name));
        expect(dump.snapshots).toEqual(expected.snapshots.slice(0, 1));
        expect(dump.currentTerm).toBe(expected.currentTerm);
        if (as === format) expect(dump.stable).toEqual(expected.stable);
        await oracle('fill', as, directory, 20, 3000);
        expect((await libraryDump(as, directory)).entries).toHaveLength(dump.entries.length + 20);
      }
    },
  );
});

test('the same state has the same digest in every release [IMG-3]', async () => {
  const uri = `wal://${await unpack('wal-consul-1.16-killed')}`;
  const { root } = await opened(uri, (instance) => digestInstance(instance));
  expect(root).toBe('4bd2284f4c2e5b380f0b6e4b1d7c1d7aa99bafc04066c4599153e6a3d84e1298');
});

test("Vault's cut log travels through an image, with its option [FAM-1] [FAM-2]", async () => {
  const source = await unpack('wal-vault-killed');
  const [image, target] = [join(dirname(source), 'image'), `boltdb://${dirname(source)}/new`];
  const state = ['--state-dir', join(dirname(source), 'state')];
  const refused = await runCli(['export', `wal://${source}`, '--image', image]);
  expect(refused.stderr).toContain('entries 1..99 are missing');
  expect(refused.stderr).toContain('?snapshots=external');
  expect(
    (await runCli(['export', `wal://${source}?snapshots=external`, '--image', image])).code,
  ).toBe(0);
  const without = await runCli(['import', '--image', image, target, ...state]);
  expect(without.stderr).toContain('its source has the option snapshots=external');
  const imported = await runCli([
    'import',
    '--image',
    image,
    `${target}?snapshots=external`,
    ...state,
  ]);
  expect(imported.code, imported.stderr).toBe(0);
});

test('a copy has the side files, and a wal copy has the guard [FAM-12]', async () => {
  const source = await unpack('boltdb-nomad-1.11-killed');
  const target = join(dirname(source), 'new');
  await copy(`boltdb://${source}`, `wal://${target}`);
  for (const name of ['peers.info', 'version']) {
    expect(await readFile(join(target, name))).toEqual(await readFile(join(source, name)));
  }
  expect(await readlink(join(target, 'raft.db'))).toContain('set-to-wal');
  await expect(files.open(join(target, 'raft.db'), 'create')).rejects.toThrow('ENOENT');
});

test.each([
  ['boltdb-consul-1.7-gap', 'entries 42..241 are missing, which the snapshot covers'],
  ['wal-cut-tail-0.4.0', 'has no index'],
  ['wal-torn-batch', 'ends with an unfinished write'],
])('%s says what is unusual', async (name, warning) => {
  const { warnings } = await opened(`${formatOf(name)}://${await unpack(name)}`, (found) => found);
  expect(warnings).toEqual([expect.stringContaining(warning)]);
});
