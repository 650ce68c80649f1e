import { link, statfs, truncate } from 'node:fs/promises';

import { describe, expect, it } from 'vitest';

import { addOverrides, strictTerms, warningTerms } from '../../../core/migration/overrides.ts';
import type { Phase } from '../../../core/phases.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { nodeFileLayer as disk } from '../../../storage/files/node-file-layer.ts';
import { leaveFree as leaveFreeOn, mayFormat, mountImage } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { raftEntry, scratch } from '../../storage/families/hashicorp/raft-directories.ts';
import { readSecret, writeSecret } from '../../storage/families/hashicorp/vault-db-file.ts';
import { mountNew } from '../preflight/plan-machine.ts';
import { families } from './in-place-machine.ts';
import { migrationInput, type Scenario } from './machine-driver.ts';
import { driveTo, vaultAt } from './vault-machine.ts';

/** Installs a server on a small file system, with a few large entries among many small ones. */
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
      // As if the record had grown into it. A step that needs no further block would succeed.
      if (mib === 0)
        await truncate(`${vault.root}/state/replicas/c1/m1/reserve`, 2 ** 20 - 2 ** 14);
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

/** Installs a server with 65 MiB of free pages, on a disk without the agent's state. */
async function bloatedVault(freeMib: number, { format = 'tmpfs', later = ['0', '1'] } = {}) {
  const vault = vaultAt(await scratch());
  const data = `${vault.root}/data`;
  if (format === 'tmpfs') await mountNew(data, ['-t', 'tmpfs', '-o', 'size=200m']);
  else mountImage(data, format);
  await vault.install(disk);
  for (const secret of ['x'.repeat(65 * 2 ** 20), ...later])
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
  const mayTrim = addOverrides({ site: strictTerms }, ['trim-source']);

  it('are room that the node would lose until finalize [SPACE-4]', async () => {
    const vault = await bloatedVault(40);
    expect(await vault.verdict()).toMatchObject({ ok: false, override: 'trim-source' });
    expect((await vault.verdict(mayTrim))?.measured).toContain('is trimmed');
    const lowSpace = addOverrides({ site: strictTerms }, ['low-space']);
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

  it('do not count until another commit follows the one that freed them [SPACE-4]', async () => {
    const vault = await bloatedVault(1, { later: ['1'] });
    expect(await vault.verdict(mayTrim)).toMatchObject({
      ok: false,
      measured: expect.stringContaining('let the server write once more'),
    });
    await writeSecret(disk, vault.path, '1');
    expect(await vault.verdict(mayTrim)).toMatchObject({ ok: true });
  });

  it.runIf(mayFormat('btrfs'))('are not promised on btrfs [SPACE-4]', async () => {
    const vault = await bloatedVault(10, { format: 'btrfs' });
    expect(await vault.verdict(mayTrim)).toMatchObject({
      ok: false,
      measured: expect.stringContaining('cannot be predicted'),
    });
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
