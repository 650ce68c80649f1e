import { chmod, lstat, mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, it, onTestFinished } from 'vitest';

import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion, inPlaceContractVersion } from '../../../core/ids.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
  type Scenario,
} from './machine-driver.ts';
import { recordStoreOf } from './machine-invariants.ts';
import { firstWrites, laterWrite } from './two-disks.ts';
import { EntryType } from '../../../storage/entry-batch.ts';

const families = defaultFamilies();

async function stateAt(uris: InstanceUris) {
  const instance = await families.open(uris, 'read-only', { files });
  const state = await dumpState(instance);
  await instance.close();
  return state;
}

/** A replica of the family `from` in the directory `data/a`. */
async function machineWith(from: string, writes = firstWrites) {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-in-place-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const directory = join(root, 'data', 'a');
  await mkdir(directory, { recursive: true });
  const at = (scheme: string) => families.expand(`${scheme}://${directory}`);
  const instance = await families.open(at(from), 'create', { files });
  for (const mutation of writes) await applyToInstance(instance, mutation);
  await instance.close();
  const context = machineContext(files, { root, families });
  const inputOf = (id: string, [source, target]: Pair, deleteSource = false): MigrationInput => {
    const input = migrationInput(id, { source: at(source), target: at(target), deleteSource });
    return source === target ? { ...input, policy: { ...input.policy, compact: true } } : input;
  };
  const plan = async (input: MigrationInput) => {
    const config = { ...context.config, reserveBytes: 0 };
    const request = { contractVersion, agentId: context.agentId, replica, input };
    return (await preflight({ ...context, config }, request)).findings;
  };
  return {
    directory,
    at,
    inputOf,
    plan,
    refusals: async (input: MigrationInput) => (await plan(input)).filter(({ ok }) => !ok),
    driver: (scenario: Omit<Scenario, 'name'>) =>
      new MachineDriver(context, { name: '', ...scenario }),
    record: () => recordStoreOf(files, root).read(),
    /** The names that migrations have left, without the three directories of `local`. */
    left: async () => {
      const names = [...(await readdir(join(root, 'data'))), ...(await readdir(directory))];
      const suffixes = names.flatMap((name) => name.split('.quorumshift-').slice(1));
      return [...new Set(suffixes)].toSorted();
    },
  };
}

type Pair = readonly [source: string, target: string];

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
  });
});

describe('the plan of a migration in place [CUT-15]', () => {
  it('passes over a replica that is at its target, unless it is to be compacted', async () => {
    const { inputOf, plan, refusals } = await machineWith('sqlite');
    const input = inputOf('m1', ['sqlite', 'sqlite']);
    const { compact: _compact, ...policy } = input.policy;
    expect(await refusals({ ...input, policy })).toMatchObject([{ code: 'replica.moved-already' }]);
    const size = (await plan(input)).find(({ check }) => check === 'compaction');
    expect(size?.measured).toMatch(/^[\d.]+ KiB now, about [\d.]+ KiB afterwards$/);
  });

  it('refuses a live replica, and a directory that holds other files', async () => {
    const { inputOf, refusals, directory } = await machineWith('local');
    const input = inputOf('m1', ['local', 'sqlite']);
    expect(await refusals({ ...input, mode: 'live' })).toMatchObject([
      { code: 'migration.not-in-place', measured: expect.stringContaining('a storage host') },
    ]);
    await writeFile(join(directory, 'state.db'), '');
    expect(await refusals(input)).toMatchObject([
      { code: 'migration.not-in-place', measured: expect.stringContaining('state.db') },
    ]);
  });
});

it('finalize keeps a source whose directory has gained another file [CUT-8]', async () => {
  const { inputOf, driver, directory, left } = await machineWith('local');
  await writeFile(join(directory, 'state.db'), '');
  await driver({ input: inputOf('m1', ['local', 'sqlite'], true) }).drive();
  expect(await left()).toEqual(['retired-m1']);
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
  const command = (index: bigint) => {
    // As docs/integrate/go-integration.md has it: version 1, a command, one byte of Data.
    const payload = Buffer.concat([Buffer.of(1, 0, 4), Buffer.alloc(17), Buffer.of(7)]);
    const list = [{ index, term: 1n, type: EntryType.DATA, payload }];
    return { entries: { after: index - 1n, list }, meta: { term: 1n } };
  };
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
