/** `plan` for a Raft directory whose program is running, and so has its bbolt file locked. */
import { mkdir, rename, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { runCli } from '../../cli/run-cli.ts';
import { mayMount } from '../../setup/may-mount.ts';
import {
  formatOf,
  unpack,
  writeVaultDb,
} from '../../storage/families/hashicorp/raft-directories.ts';
import { families, mountNew, planMachine } from './plan-machine.ts';

const hook = { exec: ['/bin/true'] };
const hooks = { stop: hook, start: hook, repoint: hook };

async function running(name: string) {
  const { data, plan } = await planMachine();
  const directory = await unpack(name, join(data, 'node'));
  const uri = `${formatOf(name)}://${directory}`;
  const uris = families.expand(uri);
  const lock = await files.lock(families.familyOf(uris).programLock?.(uris) ?? '', 'exclusive');
  onTestFinished(() => ('release' in lock ? lock.release() : undefined));
  const other = `${formatOf(name) === 'wal' ? 'boltdb' : 'wal'}://${directory}`;
  const refusals = async (ofSource = '', ofTarget = '') => {
    const findings = await plan({
      source: families.expand(uri + ofSource),
      target: other + ofTarget,
      hooks,
    });
    return findings.filter(({ ok }) => !ok).map(({ code, measured }) => code ?? measured);
  };
  return { directory, refusals };
}

test.each([
  ['peers.json', 2],
  ['core', 100_000],
])('%s is refused before the node is stopped [FAM-12] [ROLL-2]', async (name, bytes) => {
  const { directory, refusals } = await running('boltdb-nomad-1.11-killed');
  expect(await refusals()).toEqual([]);
  await writeFile(join(directory, name), Buffer.alloc(bytes));
  expect(await refusals()).toEqual(['instance.stray-file']);
});

test('so is a key of 8 bytes that the target does not declare [FAM-12] [ROLL-2]', async () => {
  const { refusals } = await running('boltdb-odd-values');
  expect(await refusals()).toEqual(['uri.undeclared-key']);
  expect(await refusals('', '?numbers=app/counter&bytes=app/eight-bytes')).toEqual([]);
});

test("so is Vault's cut log, until both URIs say that its snapshot is elsewhere [ROLL-2]", async () => {
  const { refusals } = await running('wal-vault-killed');
  const option = '?snapshots=external';
  expect(await refusals()).toEqual([expect.stringContaining(option)]);
  expect(await refusals(option)).toEqual(['uri.snapshots-differ']);
  expect(await refusals(option, option)).toEqual([]);
});

test('so is a move to wal of a log that ends below vault.db [FAM-12] [ROLL-2]', async () => {
  const { directory, refusals } = await running('boltdb-never-voted');
  const option = '?snapshots=external';
  await writeVaultDb(directory, 2);
  expect(await refusals(option, option)).toEqual([]);
  await writeVaultDb(directory, 259);
  expect(await refusals(option, option)).toEqual(['log.behind-snapshot']);
});

test.runIf(mayMount())('so is a disk that is mounted for the new wal/ [CUT-15]', async () => {
  const { directory, refusals } = await running('boltdb-never-voted');
  await mountNew(join(directory, 'wal'), ['-t', 'tmpfs']);
  expect(await refusals()).toEqual(['migration.not-in-place']);
});

test('so is a link to snapshots on another disk [CUT-15]', async () => {
  const { directory, refusals } = await running('boltdb-nomad-1.11-killed');
  await rename(join(directory, 'snapshots'), `${directory}-large`);
  await symlink(`${directory}-large`, join(directory, 'snapshots'));
  expect(await refusals()).toEqual(['migration.not-in-place']);
});

test('a target that leaves vault.db behind is refused, and copy warns of it [ROLL-2]', async () => {
  const { data, plan } = await planMachine();
  const directory = await unpack('boltdb-never-voted', join(data, 'node'));
  await writeVaultDb(directory, 2);
  await mkdir(join(data, 'new'));
  const source = families.expand(`boltdb://${directory}?snapshots=external`);
  const target = `wal://${data}/new/raft?snapshots=external`;
  expect(await plan({ source, target })).toMatchObject([{ check: 'external snapshot', ok: false }]);
  await writeVaultDb(join(data, 'new/raft'), 2);
  expect(await plan({ source, target })).toMatchObject([{ check: 'external snapshot', ok: true }]);
  const { stderr } = await runCli([
    'copy',
    source.log,
    `wal://${data}/raft?snapshots=external`,
    '--state-dir',
    join(data, 'state'),
  ]);
  expect(stderr).toMatch(/warning: .*vault.db is not copied, and the server starts uninitialized/);
});
