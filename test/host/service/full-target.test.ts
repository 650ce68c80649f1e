/** The target of a real service is on a small disk of its own, which fills in the soak. */
import { execFileSync } from 'node:child_process';
import { mkdir, readdir, rm } from 'node:fs/promises';

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { leaveFree, mayFormat } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { isExhaustive, sample } from '../../setup/sampling.ts';
import { missing } from '../../setup/toolchain.ts';
import { Operator } from '../support/hosts-of-a-test.ts';
import { durableFamilies } from './durable-pairs.ts';
import { buildService, SingleVoter } from './single-voter.ts';
import { LiveSteps } from './live-steps.ts';

interface Soaking {
  readonly service: SingleVoter;
  readonly steps: LiveSteps;
  readonly source: string;
  readonly disk: string;
}

async function fullInSoak(family: string): Promise<Soaking> {
  const service = await SingleVoter.start('boltdb');
  const disk = `${service.place.directory}/disk`;
  await mkdir(disk);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'quorumshift-test', disk]);
  onTestFinished(() => void execFileSync('umount', ['--lazy', disk]));
  const source = `boltdb://${service.dataDirectory}`;
  const steps = new LiveSteps(service.place, { source, target: `${family}://${disk}/b` });
  await steps.runTo('soak');
  await leaveFree(disk, 0);
  // A family may have set room aside.
  await expect.poll(() => service.writeBallast(), { interval: 1 }).toBe(false);
  return { service, steps, source, disk };
}

function diskFull(text: string): object {
  return { code: 'replica.disk-full', message: expect.stringContaining(text) };
}

describe.skipIf(missing('go') || !mayMount())('a target whose disk is full', () => {
  beforeAll(buildService, 600_000);

  test.for(sample(durableFamilies, { oneIn: 5, turn: 4 }))(
    'on $name is not finalized, and an operator’s rollback returns to the source and keeps it [CUT-5] [CUT-11]',
    async ({ name }) => {
      const { service, steps, source, disk } = await fullInSoak(name);
      expect((await steps.probe()).writes).toMatchObject({
        measured: expect.stringContaining(`the disk of ${disk}`),
        remedy: expect.stringContaining('quorumshift rollback kv/n1'),
      });
      await expect(steps.runTo('ended')).rejects.toMatchObject(diskFull(disk));
      await steps.rollBack();
      await steps.runTo('ended');
      await service.wrote();
      expect(await steps.record()).toMatchObject({
        primary: { uris: { log: source } },
        former: { next: 'keep' },
        lastEnded: { result: 'rolled-back' },
      });
      expect(await readdir(`${disk}/b`)).not.toEqual([]);
      await new Operator(service.place).drop();
      expect((await steps.record())?.former).toBeNull();
      await service.expectAllAfterRestart();
    },
  );

  test('stops an automatic rollback, which continues once there is room [CUT-5]', async () => {
    const { service, steps, source, disk } = await fullInSoak('wal');
    await steps.rollBack('quorumshift');
    await expect(steps.runTo('ended')).rejects.toMatchObject(diskFull('only an operator'));
    await expect
      .poll(async () => (await service.show()).next)
      .toEqual([expect.stringContaining('promote')]);
    await rm(`${disk}/filler`);
    await service.wrote();
    await steps.runTo('ended');
    expect(await steps.record()).toMatchObject({
      primary: { uris: { log: source } },
      former: null,
    });
    await service.expectAllAfterRestart();
  });

  test.runIf(isExhaustive)(
    'is rolled back after a restart of the storage host too [CUT-5]',
    async () => {
      const { service, steps } = await fullInSoak('boltdb');
      await service.restartHost();
      await steps.rollBack();
      await steps.runTo('ended');
      await service.wrote();
      await service.expectAllAfterRestart();
    },
  );

  test.runIf(isExhaustive && mayFormat('ext4'))(
    'is not reported while the storage host still writes into the blocks reserved for root [CUT-5]',
    async () => {
      const service = await SingleVoter.start('boltdb');
      const disk = `${service.place.directory}/disk`;
      await mkdir(disk);
      execFileSync('mkfs.ext4', ['-q', `${disk}.image`, '128M']);
      execFileSync('mount', ['-o', 'loop', `${disk}.image`, disk]);
      onTestFinished(() => void execFileSync('umount', ['--lazy', disk]));
      const steps = new LiveSteps(service.place, {
        source: `boltdb://${service.dataDirectory}`,
        target: `wal://${disk}/b`,
      });
      await steps.runTo('soak');
      await leaveFree(disk, 0);
      await service.wrote();
      expect(await steps.probe()).not.toHaveProperty('writes');
      await steps.rollBack('quorumshift');
      await steps.runTo('ended');
      await service.expectAllAfterRestart();
    },
  );

  test('stays the primary if the source has lost its log [CUT-5]', async () => {
    const { service, steps, disk } = await fullInSoak('wal');
    await rm(`${service.dataDirectory}/raft.db`);
    await steps.rollBack();
    await expect(steps.runTo('ended')).rejects.toMatchObject(diskFull(disk));
    expect((await steps.record())?.primary.uris.log).toBe(`wal://${disk}/b`);
    await rm(`${disk}/filler`);
    await service.restartHost();
    await service.wrote();
    await steps.runTo('ended');
    await service.expectAllAfterRestart();
  });
});
