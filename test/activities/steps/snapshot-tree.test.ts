/** Stopped migrations of a snapshot that is more than its listed files. */
import { readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, test } from 'vitest';

import type { Phase } from '../../../core/phases.ts';
import { families, planMachine } from '../preflight/plan-machine.ts';
import { forgetDigestVersion } from './earlier-copy.ts';
import { MachineDriver, migrationInput, replica } from './machine-driver.ts';

async function machineWith(scenario: { scheme: string; rollbackAt?: Phase }) {
  const { data, source, context, plan } = await planMachine();
  const target = families.expand(`${scenario.scheme}://${data}/second`);
  const input = migrationInput('m1', { source, target, deleteSource: true });
  const driver = new MachineDriver(context, { name: 'tree', input, ...scenario });
  const runTo = async (until: Phase) => {
    while (driver.memory.view?.phase !== until) await driver.perform(await driver.next());
  };
  /** Paths of the files of this name below `first` or `second`, wherever these are parked. */
  const find = async (side: string, name: string) =>
    (await readdir(data, { recursive: true }))
      .filter((path) => path.startsWith(side) && path.endsWith(`/${name}`))
      .map((path) => join(data, path));
  const inSnapshot = async (side: string, name: string) =>
    join(dirname((await find(side, 'data'))[0] ?? ''), name);
  const proof = async () => {
    const proofs = `${context.config.stateDir}/replicas/c1/m1/proofs`;
    return JSON.parse(
      await readFile(join(proofs, (await readdir(proofs))[0] ?? ''), 'utf8'),
    ) as object;
  };
  return { context, plan, driver, runTo, find, inSnapshot, proof };
}

test('an unlisted file moves, and the proof names the digest that covers it [EQ-1]', async () => {
  const { driver, find, inSnapshot, proof } = await machineWith({ scheme: 'sqlite' });
  await writeFile(await inSnapshot('first', 'unlisted'), 'only copy');
  await driver.drive();
  expect(await find('first', 'unlisted')).toEqual([]);
  expect(await find('second', 'unlisted')).toHaveLength(1);
  expect(await proof()).toMatchObject({ format: 'quorumshift-proof/2', digestVersion: 2 });
});

test.each(['validate', 'digest-again'] as const)(
  'a migration that an earlier release brought to %s ends by its rule, and keeps the source [CUT-8]',
  async (phase) => {
    const { context, driver, runTo, find, inSnapshot, proof } = await machineWith({
      scheme: 'sqlite',
    });
    await runTo(phase);
    await writeFile(await inSnapshot('first', 'unlisted'), 'only copy');
    await forgetDigestVersion(context, replica);
    await driver.drive();
    expect(await find('first', 'unlisted')).toEqual([expect.stringContaining('-retired-m1')]);
    expect(await proof()).toMatchObject({ format: 'quorumshift-proof/1' });
  },
);

test('such a migration rolls back to its source, with the unlisted file [CUT-6]', async () => {
  const { context, driver, runTo, find, inSnapshot } = await machineWith({
    scheme: 'sqlite',
    rollbackAt: 'soak',
  });
  await runTo('soak');
  await writeFile(await inSnapshot('first', 'unlisted'), 'only copy');
  await forgetDigestVersion(context, replica);
  await driver.drive();
  expect(await find('first', 'unlisted')).toEqual([expect.stringContaining('/first/snapshot/')]);
});

test('plan refuses a symbolic link until it is removed, and warns of an absent file [FAM-10]', async () => {
  const { plan, inSnapshot } = await machineWith({ scheme: 'sqlite' });
  const ofTree = async () => (await plan()).filter(({ check }) => check === 'snapshot tree');
  const link = await inSnapshot('first', 'link');
  await symlink('data', link);
  expect(await ofTree()).toMatchObject([{ ok: false, code: 'snapshot.unsupported-file' }]);
  await rm(link);
  expect(await ofTree()).toEqual([]);
  await rm(await inSnapshot('first', 'empty'));
  expect(await ofTree()).toMatchObject([
    { ok: true, measured: expect.stringContaining('(empty)') },
  ]);
});
