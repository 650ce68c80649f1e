/** An operator changes a Raft directory during its soak, or after finalize. */
import { readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { inspectionOf } from '../../../activities/steps/checks/copy-findings.ts';
import { requireRollbackPossible } from '../../../activities/steps/checks/stop-checks.ts';
import type { Phase } from '../../../core/phases.ts';
import { runCli } from '../../cli/run-cli.ts';
import { machineWith } from './in-place-machine.ts';
import { unpack } from '../../storage/families/hashicorp/raft-directories.ts';

async function soaking() {
  const machine = await machineWith('boltdb', []);
  const { directory } = machine;
  /** As the leader refills a server whose files were removed. */
  const refill = async () => {
    await rm(directory, { recursive: true });
    await rename(await unpack('boltdb-nomad-1.11-killed', `${directory}-sent`), directory);
  };
  await refill();
  const driver = machine.driver({ input: machine.inputOf('m1', ['boltdb', 'wal']) });
  const until = async (phase: Phase) => {
    while (driver.memory.view?.phase !== phase) await driver.perform(await driver.next());
  };
  await until('soak');
  const decide = (kind: 'rollback' | 'forward') =>
    driver.perform({ kind, lease: 1, step: driver.memory.step + 2 });
  const command = async (name: string) => {
    const { code, stdout, stderr } = await runCli([
      name,
      'c1/m1',
      '--state-dir',
      driver.context.config.stateDir,
    ]);
    return { code, text: `${stdout.toString('utf8')}${stderr}` };
  };
  return { ...machine, driver, until, refill, decide, command };
}

const backup = Buffer.alloc(100_000);

test.each([
  ['raft.db.bak', 'rollback.refused'],
  ['wal/copy.bak', 'rollback.refused'],
  ['peers.json', 'replica.changed-by-hand'],
])('%s refuses a rollback before anything changes [AVAIL-3] [AVAIL-4]', async (name, code) => {
  const { directory, decide, record, driver } = await soaking();
  await writeFile(join(directory, name), backup);
  const before = await record();
  await expect(decide('rollback')).rejects.toMatchObject({ code });
  expect(await record()).toEqual(before);
  await rm(join(directory, name));
  await decide('rollback');
  await driver.drive();
  expect((await record())?.lastEnded?.result).toBe('rolled-back');
});

test('a file that appears after the stop does not keep the node from its target [AVAIL-3]', async () => {
  const { directory, decide, until } = await soaking();
  await decide('rollback');
  await until('rollback-fence');
  await writeFile(join(directory, 'raft.db.bak'), backup);
  await expect(until('ended')).rejects.toMatchObject({ code: 'instance.stray-file' });
  await decide('forward');
  await until('soak');
  expect(await readdir(directory)).toEqual(expect.arrayContaining(['raft.db.bak', 'wal']));
});

test('a revert in the soak is left alone, and adopt ends the migration [AVAIL-4]', async () => {
  const { refill, driver, decide, until, record, command, at, left } = await soaking();
  await refill();
  const { migration } = (await record()) ?? {};
  const automatic =
    migration && requireRollbackPossible(inspectionOf(driver.context, migration), 'quorumshift');
  await expect(automatic).rejects.toMatchObject({ code: 'replica.changed-by-hand' });
  await decide('rollback');
  await expect(until('rollback-fence')).rejects.toThrow(/quorumshift adopt c1\/m1/);

  expect(await command('adopt')).toMatchObject({ code: 0 });
  expect(await record()).toMatchObject({ migration: null, primary: { uris: at('boltdb') } });
  expect(await left()).toEqual(['m1-source']);
  await expect(until('ended')).rejects.toMatchObject({ code: 'record.superseded' });
  expect((await command('journal')).text).toMatch(/adopt-storage.*repaired by hand/);
});

test('after finalize, plan names the command that leads on [AVAIL-4]', async () => {
  const { refill, driver, refusals, inputOf, command, directory } = await soaking();
  await driver.drive();
  await refill();
  const input = inputOf('m2', ['boltdb', 'wal']);
  expect(await refusals(input)).toMatchObject([
    { measured: expect.stringContaining('adopt c1/m1') },
  ]);
  await writeFile(join(directory, 'peers.json'), '[]');
  expect((await command('adopt')).text).toMatch(/Cannot adopt.*peers.json/s);
  await rm(join(directory, 'peers.json'));
  expect(await command('adopt')).toMatchObject({ code: 0 });
  expect(await refusals(input)).toEqual([]);
});
