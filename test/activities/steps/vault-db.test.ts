import {
  chmod,
  cp,
  link,
  readFile,
  rename,
  rm,
  stat,
  statfs,
  symlink,
  truncate,
} from 'node:fs/promises';

import { describe, expect, it } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import type { StepProgress } from '../../../activities/contract.ts';
import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import {
  allowing,
  strictTerms,
  warningTerms,
  type WithSiteTerms,
} from '../../../core/migration/overrides.ts';
import type { Phase } from '../../../core/phases.ts';
import { vaultDbNames } from '../../../storage/binding/fences/vault-db-fence.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { readProof } from '../../../storage/equivalence/proof.ts';
import { readFence } from '../../../storage/files/fence-text.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as disk } from '../../../storage/files/node-file-layer.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { leaveFree as leaveFreeOn } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { raftEntry, scratch } from '../../storage/families/hashicorp/raft-directories.ts';
import { readSecret, writeSecret } from '../../storage/families/hashicorp/vault-db-file.ts';
import { mountNew } from '../preflight/plan-machine.ts';
import { SeenStates } from './every-moment.ts';
import { families } from './in-place-machine.ts';
import {
  callName,
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
  type Scenario,
} from './machine-driver.ts';
import { recordStoreOf } from './machine-invariants.ts';
import { killedAt } from './process-file-layer.ts';
import { nextSampled, seed } from '../../setup/sampling.ts';

/** A server whose secret is the index of its last entry, so the two files must agree. */
function vaultAt(root: string) {
  const uris = families.expand(`boltdb://${root}/data/raft?snapshots=external`);
  const names = vaultDbNames(`${root}/data/vault.db`, 'm1');
  const plain = migrationInput('m1', { source: uris, target: uris, deleteSource: true });
  const input = { ...plain, policy: { ...plain.policy, compact: true as const } };
  const write = async (files: FileLayer, index: bigint) => {
    const log = await families.open(uris, index === 1n ? 'create' : 'read-write', { files });
    await log.apply({ entries: { after: index - 1n, batches: [batchOf([raftEntry(index, 1n)])] } });
    await log.close();
    await writeSecret(files, names.path, String(index));
  };
  const contextOn = (files: FileLayer, settings: object = { vaultDb: names.path }) => {
    const context = machineContext(files, { root, families });
    return { ...context, config: { ...context.config, replicas: { 'c1/m1': settings } } };
  };
  const duringSoak = async ({ files }: AgentContext) => {
    if ((await readSecret(files, names.path)) === '1') await write(files, 2n);
  };
  return {
    ...names,
    root,
    input,
    install: async (files: FileLayer) => {
      await write(files, 1n);
      for (const secret of ['x'.repeat(200_000), '1']) await writeSecret(files, names.path, secret);
      await files.syncDirectory(`${root}/data`);
    },
    driverOn: (files: FileLayer, way: Partial<Scenario> = {}, memory?: MachineDriver['memory']) =>
      new MachineDriver(contextOn(files), { name: '', input, duringSoak, ...way }, memory),
    plan: (settings?: object, terms: WithSiteTerms = {}) => {
      const context = contextOn(disk, settings);
      return preflight(context, {
        contractVersion,
        agentId: context.agentId,
        replica,
        input,
        ...terms,
      });
    },
    /** The secret that a server would start on; null if a fence keeps it from starting. */
    startsOn: async (files: FileLayer) => {
      if ((await readFence(files, names.path)) !== null) return null;
      const secret = await readSecret(files, names.path);
      if ((await readFence(files, `${root}/data/raft`)) !== null) return null;
      const log = await families.open(uris, 'read-only', { files });
      expect(secret).toBe(String(log.state().lastIndex));
      await log.close();
      return secret;
    },
    left: async (files: FileLayer) =>
      (await files.list(`${root}/data`)).filter((name) => name.startsWith('vault.db.')),
  };
}

async function vaultOnDisk() {
  const vault = vaultAt(await scratch());
  await vault.install(disk);
  return vault;
}

async function driveTo(driver: MachineDriver, phase: Phase): Promise<MachineDriver> {
  while (driver.memory.view?.phase !== phase) await driver.perform(await driver.next());
  return driver;
}

describe(`a compaction with vault.db [CUT-17] (seed ${seed})`, () => {
  it('is planned only if the configuration names that very file', async () => {
    const vault = await vaultOnDisk();
    const finding = async (settings?: object) =>
      (await vault.plan(settings)).findings.find(({ check }) => check === 'vault.db');
    expect((await vault.plan()).space?.reclaimableBytes).toBeGreaterThan(150_000);
    expect((await vault.plan({})).space?.reclaimableBytes).toBeLessThan(50_000);
    expect(await finding({})).toMatchObject({
      ok: true,
      measured: expect.stringMatching('left out'),
    });
    expect(await finding({ vaultDb: `${vault.root}/vault.db` })).toMatchObject({ ok: false });
    await rename(vault.path, `${vault.root}/vault.db`);
    await symlink('../vault.db', vault.path);
    expect(await finding()).toMatchObject({ ok: false, measured: expect.stringMatching('link') });
    expect((await vault.plan()).space, 'so that no threshold hides it').toBeUndefined();
  });

  it('reports the copy of both files against one total, without the free pages', async () => {
    const vault = await vaultOnDisk();
    const seen: StepProgress[] = [];
    await driveTo(vault.driverOn(disk, { heartbeat: (now) => seen.push(now) }), 'publish');
    const reports = seen.filter(({ phase }) => phase === 'copy');
    const [total, ...others] = new Set(reports.map(({ bytesTotal }) => bytesTotal));
    expect(others).toEqual([]);
    expect(total).toBeLessThan(50_000);
    expect(reports.at(-1)?.bytesDone).toBeGreaterThan(0);
  });

  it('fences, proves and replaces it, in a record that earlier releases refuse', async () => {
    const vault = await vaultOnDisk();
    const store = recordStoreOf(disk, vault.root);
    await chmod(vault.path, 0o640);
    const input = { ...vault.input, policy: { ...vault.input.policy, deleteSource: false } };
    const driver = await driveTo(vault.driverOn(disk, { input }), 'swap');
    expect(await readFile(vault.path, 'utf8')).toContain(`the data is in ${vault.parked}`);
    const { format, migration } = (await store.read()) ?? {};
    expect(format).toBe('quorumshift-binding/2');
    const proof = await readProof(disk, `${store.directory.proofs}/${migration?.proof?.file}`);
    const golden = await readProof(disk, 'test/golden/proof-3.json');
    expect(proof?.vaultDb).toEqual({ ...golden?.vaultDb, path: vault.path });

    await driver.drive();
    const { size, mode } = await stat(vault.path);
    expect([size < 50_000, mode & 0o777]).toEqual([true, 0o640]);
    expect(await vault.left(disk)).toEqual(['vault.db.quorumshift-retired-m1']);
    expect((await store.read())?.format).toBe('quorumshift-binding/1');
  });

  it('writes and reads the golden record of format 2', async () => {
    const files = new CrashFileLayer(seed);
    const vault = vaultAt('');
    await vault.install(files);
    await driveTo(vault.driverOn(files), 'stop');
    const golden: unknown = JSON.parse(await readFile('test/golden/binding-2.json', 'utf8'));
    expect(await recordStoreOf(files).read()).toEqual(golden);
  });

  type Vault = Awaited<ReturnType<typeof vaultOnDisk>>;
  it.each<[string, (vault: Vault) => Promise<void>, string]>([
    ['the new file is cut', ({ staged }) => truncate(staged, 9000), '1'],
    ['the new file is deleted', ({ staged }) => rm(staged), '1'],
    ['the old file is cut', ({ parked }) => truncate(parked, 9000), '1'],
    ['the old file is deleted', ({ parked }) => rm(parked), '1'],
    ['the fence is deleted', ({ path }) => rm(path), '1'],
    ['the old file is moved back', ({ parked, path }) => rename(parked, path), '1'],
    ['the old file is written to', ({ parked }) => writeSecret(disk, parked, 'later'), 'later'],
  ])('starts on the current contents if %s after the proof', async (_what, change, secret) => {
    for (const start of ['start', 'start-back'] as const) {
      const vault = await vaultOnDisk();
      const driver = vault.driverOn(disk, start === 'start' ? {} : { rollbackAt: 'swap' });
      await driveTo(driver, 'swap');
      await change(vault);
      await driveTo(driver, start);
      expect(await readSecret(disk, vault.path)).toBe(secret);
    }
  });

  it('rolls back if the copy differs', async () => {
    const vault = await vaultOnDisk();
    const before = await readFile(vault.path);
    const driver = await driveTo(vault.driverOn(disk), 'validate');
    await writeSecret(disk, vault.staged, '7');
    await driver.drive();
    expect(before.equals(await readFile(vault.path))).toBe(true);
    expect(await vault.left(disk)).toEqual([]);
  });

  it('keeps an unproven copy if the old file has become unreadable', async () => {
    const vault = await vaultOnDisk();
    const driver = await driveTo(vault.driverOn(disk), 'validate');
    await truncate(vault.parked, 9000);
    await expect(driver.drive()).rejects.toThrow(`${vault.staged} is an unproven copy`);
    await rm(vault.parked);
    await rename(vault.staged, vault.path);
    await vault.driverOn(disk, {}, { ...driver.memory, step: 50 }).drive();
    expect(await vault.startsOn(disk)).toBe('1');
  });

  it.each<[string, (vault: Vault) => Promise<void>]>([
    ['is cut', ({ path }) => truncate(path, 9000)],
    ['is deleted', ({ path }) => rm(path)],
    ['is replaced with the old one', ({ retired, path }) => rename(retired, path)],
    ['is overwritten with a copy of the old one', ({ retired, path }) => cp(retired, path)],
  ])('neither stops nor starts a server whose new file %s', async (_what, change) => {
    const refusals = [
      ['start', 'vault-db.misplaced'],
      ['rollback-stop', 'rollback.refused'],
    ] as const;
    for (const [phase, code] of refusals) {
      const vault = await vaultOnDisk();
      const driver = await driveTo(vault.driverOn(disk, { rollbackAt: 'soak' }), phase);
      await change(vault);
      await expect(driver.perform(await driver.next())).rejects.toMatchObject({ code });
    }
  });

  it('rolls back on the file that Vault has installed from a snapshot', async () => {
    const vault = await vaultOnDisk();
    const driver = await driveTo(vault.driverOn(disk, { rollbackAt: 'soak' }), 'rollback-stop');
    await rm(vault.path);
    await writeSecret(disk, vault.path, '2');
    await driver.drive();
    expect(await vault.startsOn(disk)).toBe('2');
  });

  it('knows the new file although the server has written to it before admit ends', async () => {
    const vault = await vaultOnDisk();
    const driver = await driveTo(vault.driverOn(disk), 'admit');
    await rename(vault.parked, vault.retired);
    await rename(vault.staged, vault.path);
    await writeSecret(disk, vault.path, 'later');
    await driveTo(driver, 'start');
    await cp(vault.retired, vault.path);
    await expect(driver.perform(await driver.next())).rejects.toThrow('the retired file is there');
  });

  it('does not start on a file that Vault has made in place of a deleted fence', async () => {
    const vault = await vaultOnDisk();
    const driver = await driveTo(vault.driverOn(disk), 'swap');
    await rm(vault.path);
    await writeSecret(disk, vault.path, 'empty');
    await expect(driver.drive()).rejects.toThrow(`the data is in ${vault.parked}`);
    await rename(vault.parked, vault.path);
    await vault.driverOn(disk, {}, { ...driver.memory, step: 50 }).drive();
    expect(await vault.startsOn(disk)).toBe('2');
  });

  it('never brings the old file back, even if the new one is lost', async () => {
    const vault = await vaultOnDisk();
    const driver = await driveTo(vault.driverOn(disk, { rollbackAt: 'soak' }), 'rollback-fence');
    await cp(vault.retired, vault.parked);
    await rm(vault.path);
    await expect(driver.drive()).rejects.toMatchObject({ code: 'vault-db.misplaced' });
    expect(await disk.stat(vault.path)).toBeNull();
  });

  it('keeps the current file if the loss of the new log is accepted', async () => {
    const vault = await vaultOnDisk();
    const driver = await driveTo(vault.driverOn(disk, { rollbackAt: 'soak' }), 'rollback-digest');
    await rm(`${vault.root}/data/raft.quorumshift-m1-target`, { recursive: true });
    await expect(driver.drive()).rejects.toMatchObject({ code: 'migration.needs-choice' });
    await driver.perform({ kind: 'accept', loss: 'target-lost', lease: 1, step: 50 });
    await driver.drive();
    expect(await readSecret(disk, vault.path)).toBe('2');
  });

  it.each([
    { way: {}, steps: / (fence|copy|admit|finalize)/, secret: '2' },
    { way: { rollbackAt: 'swap' }, steps: /unfence/, secret: '1' },
    { way: { rollbackAt: 'soak' }, steps: /\d\d (admit|probe)/, secret: '2' },
  ] as const)(
    'keeps it with its log after a crash at any operation of $steps',
    async ({ way, steps, secret }) => {
      const [vault, seen] = [vaultAt(''), new SeenStates()];
      let files = new CrashFileLayer(seed);
      await vault.install(files);
      for (let driver = vault.driverOn(files, way); !driver.ended;) {
        const [call, { memory }] = [await driver.next(), driver];
        for (
          let k = 1, isKilled = steps.test(callName(call));
          isKilled;
          k = nextSampled(k, { oneIn: 5 })
        ) {
          const struck = files.afterCrash(seed);
          const agent = killedAt(struck, k);
          await vault
            .driverOn(agent.files, way, memory)
            .perform(call)
            .catch((error: unknown) => {
              if (!agent.killed()) throw error;
            });
          isKilled = agent.killed();
          const left = k % 2 === 0 ? struck : struck.afterCrash(seed + k);
          if (!seen.isNew(left, call)) continue;
          await vault.startsOn(left);
          // An operator may also roll back instead of the next attempt.
          const { phase, rollback } = (await recordStoreOf(left).read())?.migration ?? {};
          const turns = k % 3 === 0 && rollback === null && /fence|copy|admit/.test(phase ?? '');
          const successor = vault.driverOn(left, way, memory);
          await successor.perform(turns ? { kind: 'rollback', lease: 1, step: 50 } : call, 2);
          await successor.drive();
          const end = [await vault.startsOn(left), await vault.left(left)];
          expect(end, `operation ${k} of ${callName(call)}`).toEqual([turns ? '1' : secret, []]);
        }
        files = files.afterCrash(seed);
        driver = vault.driverOn(files, way, memory);
        await driver.perform(call);
      }
    },
  );
});

/** A server with a few large entries among many small ones, on a small file system. */
async function vaultOnSmallDisk(mounts: readonly string[]) {
  const vault = vaultAt(`${await scratch()}/disk`);
  for (const path of mounts) await mountNew(vault.root + path, ['-t', 'tmpfs', '-o', 'size=48m']);
  await vault.install(disk);
  const entries = Array.from({ length: 9999 }, (_, i) =>
    raftEntry(BigInt(i + 2), 1n, i >= 1000 && i < 1020 ? 262_144 : 30),
  );
  const log = await families.open(vault.input.source, 'read-write', { files: disk });
  await log.apply({ entries: { after: 1n, batches: [batchOf(entries)] } });
  await log.close();
  await writeSecret(disk, vault.path, '10000');
  const leaveFree = async (mib: number) => {
    for (const path of mounts) await leaveFreeOn(vault.root + path, mib);
  };
  return { ...vault, leaveFree };
}

describe.runIf(mayMount())('uneven entries on a nearly full disk', () => {
  it('are refused by a plan that counts no holes as reclaimable [SPACE-1]', async () => {
    const vault = await vaultOnSmallDisk(['']);
    const refusals = async () => (await vault.plan()).findings.filter(({ ok }) => !ok);
    for (const path of [vault.path, `${vault.root}/data/raft/raft.db`])
      await truncate(path, 2 ** 26);
    await vault.leaveFree(40);
    expect(await refusals()).toEqual([]);
    expect((await vault.plan()).space?.reclaimableBytes).toBeLessThan(500_000);
    await vault.leaveFree(37);
    expect(await refusals()).toMatchObject([{ check: 'free space' }]);
    for (const site of [warningTerms, { allow: ['low-space'] } as const]) {
      const { findings } = await vault.plan(undefined, { site });
      expect(findings.find(({ check }) => check === 'free space')).toMatchObject({
        ok: true,
        remedy: 'free some space',
      });
    }
  });

  it('keep their server running if the reserve does not fit [SPACE-2]', async () => {
    const vault = await vaultOnSmallDisk(['']);
    const driver = await driveTo(vault.driverOn(disk), 'stop');
    await vault.leaveFree(0.5);
    await expect(driver.drive()).rejects.toThrow('ENOSPC');
    expect(driver.memory.view?.phase).toBe('stop');
  });

  describe.each([[['']], [['', '/state']]])('with the mounts %j', (mounts) => {
    it.each<[Phase, number]>([
      ['fence', 0],
      ['copy', 0],
      ['copy', 3],
      ['publish', 0],
      ['swap', 0],
    ])('roll back if %s finds %i MiB free [SPACE-2]', async (phase, mib) => {
      const vault = await vaultOnSmallDisk(mounts);
      const driver = await driveTo(vault.driverOn(disk), phase);
      await vault.leaveFree(mib);
      await expect(driver.drive()).rejects.toMatchObject({
        code: 'disk.full',
        definition: { retryable: false },
      });
      await vault.driverOn(disk, { rollbackAt: phase }, { ...driver.memory, step: 50 }).drive();
      expect([await vault.startsOn(disk), await vault.left(disk)]).toEqual(['10000', []]);
    });
  });
});

/** A server with 65 MiB of free pages, on a disk without the agent's state. */
async function bloatedVault(freeMib: number) {
  const vault = vaultAt(await scratch());
  const data = `${vault.root}/data`;
  await mountNew(data, ['-t', 'tmpfs', '-o', 'size=200m']);
  await vault.install(disk);
  for (const secret of ['x'.repeat(65 * 2 ** 20), '0', '1'])
    await writeSecret(disk, vault.path, secret);
  await leaveFreeOn(data, freeMib);
  const policy = { ...vault.input.policy, allow: ['trim-source' as const] };
  return {
    ...vault,
    trimming: { ...vault.input, policy },
    gainedMib: async () => Math.floor((await statfs(data)).bavail / 256 - freeMib + 0.5),
    verdict: async (site = strictTerms) =>
      (await vault.plan(undefined, { site })).findings.find(({ check }) => check === 'free space'),
  };
}

describe.runIf(mayMount())('free pages on a nearly full disk', () => {
  const mayTrim = allowing({ site: strictTerms }, ['trim-source']);

  it('are room that the node would lose until finalize [SPACE-4]', async () => {
    const vault = await bloatedVault(40);
    expect(await vault.verdict()).toMatchObject({ ok: false, override: 'trim-source' });
    expect((await vault.verdict(mayTrim))?.measured).toContain('is trimmed');
    const lowSpace = allowing({ site: strictTerms }, ['low-space']);
    for (const site of [warningTerms, { allow: [] }, lowSpace])
      expect(await vault.verdict(site)).toMatchObject({ ok: true, remedy: 'free some space' });
    await leaveFreeOn(`${vault.root}/data`, 70);
    expect(await vault.verdict()).toMatchObject({ ok: true, remedy: '' });
  });

  it('do not count if the trim would fail [SPACE-4]', async () => {
    const vault = await bloatedVault(0);
    const refused = (text: string) => ({ ok: false, measured: expect.stringContaining(text) });
    expect(await vault.verdict(mayTrim)).toMatchObject(refused('not even the fences fit'));
    await link(vault.path, `${vault.root}/data/backup`);
    expect(await vault.verdict(mayTrim)).toMatchObject(refused('second hard link'));
  });

  it.each<[number, number[], Partial<Scenario>]>([
    [0.0625, [65, 65], {}],
    [0.0625, [65, 65], { rollbackAt: 'soak' }],
    [40, [0, 65], { rollbackAt: 'soak' }],
    [100, [0, 0], {}],
  ])(
    'with %d MiB free, yield %j MiB by the admission and the start [SPACE-5]',
    async (mib, gains, way) => {
      const vault = await bloatedVault(mib);
      const driver = await driveTo(
        vault.driverOn(disk, { ...way, input: vault.trimming }),
        'start',
      );
      const admitted = await vault.gainedMib();
      await driveTo(driver, 'probe');
      expect([admitted, await vault.gainedMib()]).toEqual(gains);
      expect(await readSecret(disk, vault.retired)).toBe('1');
      await driver.drive();
      expect([await vault.startsOn(disk), await vault.left(disk)]).toEqual(['2', []]);
    },
  );

  it('leave a source to roll back to when they are trimmed [SPACE-5]', async () => {
    const vault = await bloatedVault(0.5);
    await vault.driverOn(disk, { input: vault.trimming, rollbackAt: 'swap' }).drive();
    expect([await vault.startsOn(disk), await vault.gainedMib()]).toEqual(['1', 65]);
  });

  it.each(['raft', 'other'])(
    'do not keep a move to %s from finalizing at 0 B [SPACE-6]',
    async (name) => {
      const vault = await bloatedVault(40);
      const target = families.expand(`boltdb://${vault.root}/data/${name}?snapshots=external`);
      const input =
        name === 'raft'
          ? vault.input
          : migrationInput('m1', { source: vault.input.source, target, deleteSource: true });
      const driver = await driveTo(
        vault.driverOn(disk, { input, duringSoak: async () => {} }),
        'soak',
      );
      await leaveFreeOn(`${vault.root}/data`, 0);
      await driver.drive();
      expect(await disk.stat(`${vault.root}/data/raft.quorumshift-m1-source`)).toBeNull();
    },
  );

  it.each(['is not allowed', 'fails'])('stay until finalize if the trim %s [I12]', async (why) => {
    const vault = await bloatedVault(40);
    if (why === 'fails') await link(`${vault.root}/data/raft/raft.db`, `${vault.root}/data/backup`);
    const input = why === 'fails' ? vault.trimming : vault.input;
    const driver = await driveTo(vault.driverOn(disk, { input }), 'soak');
    expect(await vault.gainedMib()).toBe(0);
    await driver.drive();
    expect(await vault.gainedMib()).toBe(65);
  });
});
