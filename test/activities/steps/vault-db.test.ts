import {
  chmod,
  cp,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';

import { describe, expect, it } from 'vitest';

import type { StepProgress } from '../../../activities/contract.ts';
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { readProof } from '../../../storage/equivalence/proof.ts';
import { withBoltFile } from '../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import { nodeFileLayer as disk } from '../../../storage/files/node-file-layer.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { scratch } from '../../storage/families/hashicorp/raft-directories.ts';
import { readSecret, writeSecret } from '../../storage/families/hashicorp/vault-db-file.ts';
import { SeenStates } from './every-moment.ts';
import { callName } from './machine-driver.ts';
import { recordStoreOf } from './machine-invariants.ts';
import { killedAt } from './process-file-layer.ts';
import { nextSampled, seed } from '../../setup/sampling.ts';
import { driveTo, vaultAt } from './vault-machine.ts';

async function vaultOnDisk() {
  const vault = vaultAt(await scratch());
  await vault.install(disk);
  return vault;
}

describe(`a compaction with vault.db [CUT-17] (seed ${seed})`, () => {
  it('is planned only if the configuration names that very file', async () => {
    const vault = await vaultOnDisk();
    const finding = async (settings?: object) =>
      (await vault.plan(settings)).findings.find(({ check }) => check === 'vault.db');
    expect((await vault.plan()).space?.reclaimableBytes).toBeGreaterThan(150_000);
    expect((await vault.plan()).space?.workMs).toBeGreaterThan(0);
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
  it('rolls back if the copy differs', async () => {
    const vault = await vaultOnDisk();
    const before = await readFile(vault.path);
    const driver = await driveTo(vault.driverOn(disk), 'validate');
    await writeSecret(disk, vault.staged, '7');
    await driver.drive();
    expect(before.equals(await readFile(vault.path))).toBe(true);
    expect(await vault.left(disk)).toEqual([]);
  });

  it.each([
    ['vault.db', 'validate'],
    ['vault.db', 'swap'],
    ['raft.db', 'validate'],
    ['raft.db', 'swap'],
  ] as const)(
    'rolls back if the new %s has lost its freelist at %s [EQ-3]',
    async (name, phase) => {
      const vault = await vaultOnDisk();
      const driver = await driveTo(vault.driverOn(disk), phase);
      const path =
        name === 'vault.db'
          ? vault.staged
          : `${vault.root}/data/raft.quorumshift-m1-target/raft.db`;
      const { freelist, pageSize } = await withBoltFile(disk, path, async ({ meta }) => meta);
      const start = Number(freelist) * pageSize;
      await writeFile(path, (await readFile(path)).fill(0, start, start + pageSize));
      await driver.drive();
      expect((await recordStoreOf(disk, vault.root).read())?.lastEnded?.result).toBe('rolled-back');
      expect(await vault.startsOn(disk)).toBe('1');
    },
  );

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

  it.each([true, false])(
    'says at finalize whether a snapshot has replaced it: %s',
    async (isReplaced) => {
      const vault = await vaultOnDisk();
      const driver = await driveTo(vault.driverOn(disk), 'soak');
      if (isReplaced) {
        for (const secret of ['x'.repeat(100_000), '2'])
          await writeSecret(disk, `${vault.path}.snap`, secret);
        await rename(`${vault.path}.snap`, vault.path);
      }
      await driver.drive();
      const lines = await readJournal(disk, recordStoreOf(disk, vault.root).directory.journal);
      const [admitted, finalized] = ['admit', 'finalize'].map(
        (name) =>
          lines.find(({ event, step }) => event !== 'begin' && step === name)?.[
            'info'
          ] as StepFacts['admit'],
      );
      const said = [finalized?.warning, finalized?.savedBytes];
      if (!isReplaced) return expect(said).toEqual([undefined, admitted?.savedBytes]);
      expect(finalized?.warning).toMatch(
        /a snapshot .* has replaced the compacted vault.db of .* with a file of 1\d\d/,
      );
      expect(Number(admitted?.savedBytes) - Number(finalized?.savedBytes)).toBeGreaterThan(100_000);
    },
  );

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
