import { chmod, lstat, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, it } from 'vitest';

import { withoutDeletedCopies } from '../../../cli/connection/machine-record.ts';
import { inPlaceContractVersion } from '../../../core/ids.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { runCli } from '../../cli/run-cli.ts';
import { command } from '../../e2e/in-place/program-parts.ts';
import { writeVaultDb } from '../../storage/families/hashicorp/raft-directories.ts';
import { families, machineWith, stateAt, type Pair } from './in-place-machine.ts';
import { migrationInput } from './machine-driver.ts';
import { laterWrite } from './two-disks.ts';

const pairs: Pair[] = [
  ['local', 'rocksdb'],
  ['rocksdb', 'sqlite'],
  ['sqlite', 'local'],
  ['local', 'local'],
  ['sqlite', 'sqlite'],
];

describe.each(pairs)('a migration in place from %s to %s [CUT-15]', (from, to) => {
  it('keeps the source aside, and a second one returns and deletes its own [CUT-8]', async () => {
    const { at, inputOf, driver, refusals, left, directory } = await machineWith(from);
    await chmod(directory, 0o700);
    const state = await stateAt(at(from));
    for (const input of [inputOf('m1', [from, to]), inputOf('m2', [to, from], true)]) {
      expect(await refusals(input)).toEqual([]);
      await driver({ input }).drive();
      expect(await stateAt(input.target)).toEqual(state);
      expect(await left()).toEqual(['retired-m1']);
      expect((await stat(directory)).mode & 0o777).toBe(0o700);
    }
  });

  it.each(['swap', 'soak'] as const)('is rolled back at %s without a trace [CUT-5]', async (at) => {
    const machine = await machineWith(from);
    const state = await stateAt(machine.at(from));
    await machine.driver({ input: machine.inputOf('m1', [from, to]), rollbackAt: at }).drive();
    expect(await stateAt(machine.at(from))).toEqual(state);
    expect(await machine.left()).toEqual([]);
  });

  it('is rolled back with what the node has written [CUT-6] [I10]', async () => {
    const { at, inputOf, driver, left, record } = await machineWith(from);
    const duringSoak = async () => {
      const instance = await families.open(at(to), 'read-write', { files });
      await applyToInstance(instance, laterWrite);
      await instance.close();
    };
    await driver({ input: inputOf('m1', [from, to]), rollbackAt: 'soak', duringSoak }).drive();
    expect(await stateAt(at(from))).toMatchObject({ lastIndex: 12n });
    expect((await record())?.primary).toEqual({ uris: at(from), parkedTag: null });
    expect(await left()).toEqual(['m1-source', 'm1-target']);
    const ended = await record();
    const shown = ended && (await withoutDeletedCopies(ended)).lastEnded?.leftAside;
    expect(shown?.map(({ tag }) => tag)).toEqual(['m1-source', 'm1-target']);
  });
});

describe('the plan of a migration in place [CUT-15]', () => {
  it('passes over a replica that is at its target, unless it is to be compacted', async () => {
    const { inputOf, plan, refusals } = await machineWith('sqlite');
    const input = inputOf('m1', ['sqlite', 'sqlite']);
    const { compact: _compact, ...policy } = input.policy;
    expect(await refusals({ ...input, policy })).toMatchObject([{ code: 'replica.moved-already' }]);
    const size = (await plan(input)).find(({ check }) => check === 'compaction');
    expect(size?.measured).toMatch(/^[\d.]+ KiB now: about [\d.]+ KiB used, .*B reclaimable/);
  });

  it('refuses a live replica', async () => {
    const { inputOf, refusals } = await machineWith('local');
    expect(await refusals({ ...inputOf('m1', ['local', 'sqlite']), mode: 'live' })).toMatchObject([
      { code: 'migration.not-in-place', measured: expect.stringContaining('a storage host') },
    ]);
  });
});

describe.each<Pair>([
  ['local', 'sqlite'],
  ['sqlite', 'local'],
])('a file that the program keeps beside its storage, from %s to %s', (from, to) => {
  it('is refused by the plan, and keeps finalize from deleting the source [CUT-8]', async () => {
    const { inputOf, driver, directory, left, refusals } = await machineWith(from);
    const input = inputOf('m1', [from, to], true);
    await writeFile(join(directory, 'state.db'), '');
    expect(await refusals(input)).toMatchObject([
      { code: 'migration.not-in-place', measured: expect.stringContaining('state.db') },
    ]);
    await driver({ input }).drive();
    expect(await left()).toEqual(['retired-m1']);
  });

  it('keeps a rollback from deleting the target [CUT-11]', async () => {
    const { inputOf, driver, directory, left } = await machineWith(from);
    const duringSoak = () => writeFile(join(directory, 'state.db'), '');
    await driver({ input: inputOf('m1', [from, to]), rollbackAt: 'soak', duringSoak }).drive();
    expect(await left()).toEqual(['m1-target']);
  });
});

it.each([
  ['local', ['log', 'raft_meta', 'snapshot']],
  ['boltdb', ['raft.db']],
  ['wal', ['wal', 'raft.db']],
])(
  'a node that is still set to %s finds guards, and not a vacant path [CUT-15]',
  async (from, names) => {
    const { inputOf, driver, directory, at, refusals } = await machineWith(from, [command(1n)]);
    const state = await stateAt(at(from));
    for (const input of [inputOf('m1', [from, 'sqlite']), inputOf('m2', ['sqlite', 'sqlite'])]) {
      await driver({ input }).drive();
      for (const name of names) expect((await stat(join(directory, name))).isFile()).toBe(true);
    }
    const back = inputOf('m3', ['sqlite', from]);
    expect(await refusals(back)).toEqual([]);
    await driver({ input: back }).drive();
    expect(await stateAt(at(from))).toEqual(state);
  },
);

describe('a log that has fallen below vault.db [FAM-12]', () => {
  const vault = async (from: string, to: string) => {
    const machine = await machineWith(from, [command(1n)]);
    const at = (scheme: string) => `${scheme}://${machine.directory}?snapshots=external`;
    const sides = { source: families.expand(at(from)), target: families.expand(at(to)) };
    return { ...machine, input: migrationInput('m1', sides) };
  };

  it('after the plan is not copied to wal, and the rollback that the error advises works', async () => {
    const { input, driver, directory, refusals, record } = await vault('boltdb', 'wal');
    expect(await refusals(input)).toEqual([]);
    await writeVaultDb(directory, 259);

    await expect(driver({ input }).drive()).rejects.toMatchObject({ code: 'log.behind-snapshot' });
    await driver({ input, rollbackAt: 'copy' }).drive('claim-2');
    expect((await record())?.lastEnded?.result).toBe('rolled-back');
    const state = ['--state-dir', `${directory}-state`];
    const copy = ['copy', input.source.log, `wal://${directory}-b?snapshots=external`, ...state];
    expect((await runCli(copy)).stderr).toContain('[log.behind-snapshot]');
  });

  it('does not hold up a copy back to wal', async () => {
    const { input, driver, directory } = await vault('wal', 'boltdb');
    const duringSoak = async () => {
      const instance = await families.open(input.target, 'read-write', { files });
      const { auxiliary } = instance.state().meta;
      await applyToInstance(instance, { ...command(2n), meta: { term: 1n, auxiliary } });
      await instance.close();
      await writeVaultDb(directory, 259);
    };
    await driver({ input, rollbackAt: 'soak', duringSoak }).drive();
    expect(await stateAt(input.source)).toMatchObject({ lastIndex: 2n });
  });
});

it('the record of a compaction has no new field, and a version that earlier agents refuse', async () => {
  const { inputOf, driver, record } = await machineWith('sqlite');
  const compaction = driver({ input: inputOf('m1', ['sqlite', 'sqlite']) });
  await compaction.perform(await compaction.next());
  const input = (await record())?.migration?.input;
  expect(input?.contractVersion).toBe(inPlaceContractVersion);
  expect(input?.policy).not.toHaveProperty('compact');
  // As `recover` and `resume --from-record` do.
  if (input !== undefined) await driver({ input }).drive('claim-2');
  expect((await record())?.lastEnded?.result).toBe('finalized');
});

it('a rollback from wal copies the later writes back to a raft.db, past the guard [CUT-15]', async () => {
  const { at, inputOf, driver, refusals, directory } = await machineWith('boltdb', [command(1n)]);
  const duringSoak = async () => {
    expect((await lstat(join(directory, 'raft.db'))).isSymbolicLink()).toBe(true);
    const instance = await families.open(at('wal'), 'read-write', { files });
    await applyToInstance(instance, command(2n));
    await instance.close();
  };
  await driver({ input: inputOf('m1', ['boltdb', 'wal']), rollbackAt: 'soak', duringSoak }).drive();
  const state = await stateAt(at('boltdb'));
  expect(state).toMatchObject({ lastIndex: 2n });
  const later: Pair[] = [
    ['boltdb', 'boltdb'],
    ['boltdb', 'wal'],
    ['wal', 'boltdb'],
  ];
  for (const [i, pair] of later.entries()) {
    const input = inputOf(`m${i + 2}`, pair, true);
    expect(await refusals(input)).toEqual([]);
    await driver({ input }).drive();
    expect(await stateAt(input.target)).toEqual(state);
  }
});
