/** Finalize deletes the source only if it has just found the target good. */
import { open, readdir, rename, rm, stat, truncate } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { recordStore, type AgentContext } from '../../../activities/agent-context.ts';
import { checkFinalize } from '../../../activities/control/check-finalize.ts';
import { contractVersion } from '../../../core/ids.ts';
import { warningTerms, type SiteTerms } from '../../../core/migration/overrides.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { beginStep } from '../../../storage/binding/migration/step-guard.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { appendOf } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { unpack } from '../../storage/families/hashicorp/raft-directories.ts';
import { families, machineWith, stateAt, type Pair } from './in-place-machine.ts';
import { MachineDriver, replica } from './machine-driver.ts';
import { familyPairs, TwoDisks } from './two-disks.ts';

const excused: SiteTerms = { allow: ['unhealthy-node'] };

async function soaking(pair: Pair, deleteSource = true) {
  const isServer = pair[0] === 'boltdb';
  const machine = await machineWith(pair[0], isServer ? [] : undefined);
  const { directory } = machine;
  if (isServer) {
    await rm(directory, { recursive: true });
    await rename(await unpack('boltdb-nomad-1.11-killed', `${directory}-sent`), directory);
  }
  const driver = machine.driver({ input: machine.inputOf('m1', pair, deleteSource) });
  while (driver.memory.view?.phase !== 'soak') await driver.perform(await driver.next());
  const { context, scenario, memory } = driver;
  const token = { lease: 1, step: memory.step + 1 };
  const { host, stateDir, roots } = context.config;
  const hooks = { probe: { exec: ['false'] } };
  return {
    ...machine,
    driver,
    failingProbe: { config: agentConfigSchema.parse({ host, stateDir, roots, hooks }) },
    finalize: (site = warningTerms, more: Partial<AgentContext> = {}) =>
      new MachineDriver({ ...context, ...more }, scenario, memory).perform(
        { kind: 'step', phase: 'finalize', ...token, more: { site } },
        2,
      ),
    /** Leaves what an attempt leaves that is killed after its checks. */
    beginFinalize: () =>
      beginStep(recordStore(context, { replica }), {
        migrationId: 'm1',
        phase: 'finalize',
        token: { ...token, attempt: 1 },
      }),
    ended: async () => (await machine.record())?.lastEnded?.last.info,
  };
}

async function fileIn(directory: string, pattern: RegExp): Promise<string> {
  return join(
    directory,
    (await readdir(directory, { recursive: true })).find((name) => pattern.test(name)) ?? 'none',
  );
}

/** The real disk, on which `happen` comes before each opening of a file. */
function beforeOpening(happen: (path: string, mode: string) => Promise<void>): FileLayer {
  return {
    ...files,
    open: async (path, mode, ...rest) => {
      await happen(path, mode);
      return files.open(path, mode, ...rest);
    },
  };
}

async function overwriteMiddle(path: string): Promise<void> {
  const { size } = await stat(path);
  const file = await open(path, 'r+');
  await file.write(Buffer.alloc(size >> 2, 0xff), 0, size >> 2, size >> 2);
  await file.close();
}

/** Keeps the meta pages and the length. */
async function zeroPages(path: string): Promise<void> {
  const { size } = await stat(path);
  await truncate(path, 8192);
  await truncate(path, size);
}

test.each<[string, Pair, RegExp, (path: string) => Promise<void>]>([
  ['raft.db is cut', ['boltdb', 'boltdb'], /^raft\.db$/, (path) => truncate(path, 16_384)],
  ['raft.db is overwritten', ['boltdb', 'boltdb'], /^raft\.db$/, zeroPages],
  ['WAL has lost its segment', ['boltdb', 'wal'], /\.wal$/, rm],
  ['only segment is deleted', ['local', 'local'], /^log\/log_(inprogress|\d)/, rm],
  ['segment is overwritten', ['local', 'local'], /^log\/log_(inprogress|\d)/, overwriteMiddle],
  ['vote is deleted', ['local', 'local'], /^raft_meta\/raft_meta$/, rm],
])(
  'a target whose %s is not finalized, even with the override [CUT-18]',
  async (_, pair, name, damage) => {
    const { directory, finalize, record, left } = await soaking(pair);
    await damage(await fileIn(directory, name));
    const before = await record();
    for (const terms of [warningTerms, excused]) {
      await expect(finalize(terms)).rejects.toThrow(
        /The target (cannot be read|has gone backwards)/,
      );
    }
    expect(await record()).toEqual(before);
    expect(await left()).toContain('m1-source');
  },
);

test.each(familyPairs)(
  'a running node whose $to has lost a file returns to its source [CUT-18]',
  async (pair) => {
    const disks = await TwoDisks.soaking({ ...pair, deleteSource: true });
    const state = await disks.stateAt(disks.target);
    disks.nodeRuns = true;
    await disks.loseOneFile(disks.target);
    await disks.runToWait();
    disks.nodeRuns = false;
    await disks.decide('rollback');
    await disks.decide('target-lost');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  },
);

test.each([true, false])(
  'a finalize that has begun moves the source aside if the target is damaged since (deleteSource: %s) [CUT-18]',
  async (deletes) => {
    const { directory, finalize, beginFinalize, ended, at } = await soaking(
      ['boltdb', 'boltdb'],
      deletes,
    );
    const state = await stateAt(at('boltdb'));
    await beginFinalize();
    await truncate(join(directory, 'raft.db'), 16_384);
    await finalize();
    const source = `${directory}.quorumshift-retired-m1`;
    expect(await ended()).toMatchObject({ source, warning: expect.stringContaining('raft.db') });
    expect(await stateAt(families.expand(`boltdb://${source}`))).toEqual(state);
  },
);

test.for([
  ['ENOSPC', 'finalize.target-damaged', 1],
  ['EIO', 'finalize.damage-unrecorded', 0],
] as const)(
  'damage is recorded in the reserve, or the refusal says that it is not (%s) [CUT-18]',
  async ([errno, code, lines]) => {
    const { directory, driver, finalize } = await soaking(['boltdb', 'boltdb']);
    const { root, journal } = recordStore(driver.context, { replica }).directory;
    const reserve = join(root, 'reserve');
    expect(await files.stat(reserve)).not.toBeNull();
    const failing = beforeOpening(async (path, mode) => {
      if (path === journal && mode !== 'read' && (await files.stat(reserve)) !== null)
        throw Object.assign(new Error(errno), { code: errno });
    });
    await truncate(join(directory, 'raft.db'), 16_384);
    await expect(finalize(warningTerms, { files: failing })).rejects.toMatchObject({ code });
    const noted = (await readJournal(files, journal)).filter(
      ({ event }) => event === 'target-damaged',
    );
    expect(noted).toHaveLength(lines);
  },
);

test('a member that gets a new workflow during the check of its rollout is checked again [CUT-19]', async () => {
  const { directory, driver, failingProbe } = await soaking(['local', 'local']);
  const store = recordStore(driver.context, { replica });
  const replacing = beforeOpening(async (path) => {
    if (!path.startsWith(directory)) return;
    await store.locked(async ({ record, write }) => {
      if (record?.migration == null || record.migration.claim === 'next') return;
      const next = { ...record, migration: { ...record.migration, claim: 'next' } };
      await write({ next, audit: { event: 'adopt', by: 'test' } });
    });
  });
  const context = { ...driver.context, ...failingProbe, files: replacing };
  const request = { contractVersion, agentId: null, replica, migrationId: 'm1' };
  await expect(checkFinalize(context, request, new AbortController())).rejects.toMatchObject({
    code: 'finalize.node-unhealthy',
  });
});

test('a node that fails its probe needs the override, also where checks only warn [CUT-18] [OPS-10]', async () => {
  const { finalize, failingProbe, ended } = await soaking(['local', 'local']);
  await expect(finalize(warningTerms, failingProbe)).rejects.toMatchObject({
    code: 'finalize.node-unhealthy',
  });
  await finalize(excused, failingProbe);
  expect(await ended()).toMatchObject({ source: 'deleted', allowed: 'unhealthy-node' });
});

test.each(['local', 'rocksdb', 'sqlite'])(
  'a node on %s starts and writes during the check, which passes [CUT-18]',
  async (family) => {
    const { driver, at, directory } = await soaking(['local', family]);
    const holder = {
      pid: 1,
      command: 'node',
      what: 'descriptor',
      path: dirname(directory),
    } as const;
    const context = { ...driver.context, findHolders: async () => [holder] };
    const request = { contractVersion, agentId: null, replica, migrationId: 'm1' };
    const ending = new AbortController();
    onTestFinished(() => ending.abort());
    const restarting = async () => {
      for (let last = 9n; last < 69n;) {
        const node = await families.open(at(family), 'read-write', { files });
        for (let left = 20; left > 0; left -= 1, last += 1n)
          await applyToInstance(node, appendOf(last, 1, 2n));
        await node.close();
      }
      ending.abort();
    };
    const checking = async () => {
      while (!ending.signal.aborted) await checkFinalize(context, request, new AbortController());
    };
    await Promise.all([restarting(), checking()]);
    expect((await stateAt(at(family))).lastIndex).toBe(69n);
  },
);
