import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import type { Phase } from '../../../core/phases.ts';
import { hooksSchema } from '../../../schemas/agent-config.ts';
import type { Family } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { machineContext, MachineDriver, migrationInput } from '../steps/machine-driver.ts';
import { firstWrites } from '../steps/two-disks.ts';

/** As if a program locked `<directory>/<family>.lock`. */
function withProgramLock(family: Family): Family {
  return {
    ...family,
    programLock: (uris) => `${family.places(uris)[0]?.path}/${family.name}.lock`,
  };
}

const families = new FamilyRegistry(
  defaultFamilies()
    .families.filter(({ name }) => name === 'sqlite' || name === 'rocksdb')
    .map(withProgramLock),
);

/** A migration in place from sqlite to rocksdb, which is rolled back in its soak. */
async function migration() {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-backend-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const directory = join(root, 'data', 'raft');
  await mkdir(directory, { recursive: true });
  const source = families.expand(`sqlite://${directory}`);
  const instance = await families.open(source, 'create', { files });
  for (const mutation of firstWrites) await applyToInstance(instance, mutation);
  await instance.close();
  const repoint = { exec: ['sh', '-c', `echo $QUORUMSHIFT_FAMILY >> ${root}/settings`] };
  const hooks = hooksSchema.parse({ repoint, probe: { exec: ['true'] } });
  const context = machineContext(files, { root, families });
  const input = migrationInput('m1', { source, target: families.expand(`rocksdb://${directory}`) });
  const driver = new MachineDriver(
    { ...context, config: { ...context.config, hooks } },
    { name: 'in place', input, rollbackAt: 'soak' },
  );
  const step = async () => {
    const call = await driver.next();
    if ('step' in call) driver.memory = { ...driver.memory, step: call.step };
    await driver.perform(call);
    return driver.memory.view?.phase;
  };
  return {
    step,
    runTo: async (phase: Phase) => {
      while (driver.memory.view?.phase !== phase) await step();
    },
    settings: () => readFile(join(root, 'settings'), 'utf8'),
    /** @returns what stops the program */
    runProgramOn: async (family: string) => {
      const path = join(directory, `${family}.lock`);
      await writeFile(path, '');
      const lock = await files.lock(path, 'exclusive');
      if ('holder' in lock) throw new Error(`${lock.holder} has locked ${path}`);
      return () => lock.release();
    },
  };
}

test('a probe passes only on the family that the hook was given, also in a rollback [CUT-16]', async () => {
  const { step, runTo, settings, runProgramOn } = await migration();
  const probes = [
    { phase: 'probe', right: 'rocksdb', wrong: 'sqlite' },
    { phase: 'probe-back', right: 'sqlite', wrong: 'rocksdb' },
  ] as const;
  for (const { phase, right, wrong } of probes) {
    await runTo(phase);
    const stopWrong = await runProgramOn(wrong);
    await expect(step()).rejects.toMatchObject({
      code: 'probe.wrong-backend',
      details: { family: right, actual: wrong },
    });
    await stopWrong();
    const stop = await runProgramOn(right);
    expect(await step()).not.toBe(phase);
    await stop();
  }
  expect(await settings()).toBe('rocksdb\nsqlite\n');
});

test('a probe fails if no program locks the target [CUT-16]', async () => {
  const { step, runTo } = await migration();
  await runTo('probe');
  await expect(step()).rejects.toMatchObject({ code: 'probe.backend-unused' });
});

test('a program’s lock on the fenced source stops the migration, although no process shows [CUT-7]', async () => {
  const { step, runTo, runProgramOn } = await migration();
  const stop = await runProgramOn('sqlite');
  await runTo('look');
  expect(await step()).toBe('stop-again');
  await stop();
  await runTo('copy');
});
