import { expect, test } from 'vitest';

import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { machineContext, MachineDriver, migrationInput } from './machine-driver.ts';
import { makeSource, uriA, uriB } from './machine-scenarios.ts';

test('an agent refuses a cutover without its approval, and an attempt that a later one has overtaken [EQ-3] [OPS-5]', async () => {
  const files = new CrashFileLayer(1);
  await makeSource(files);
  const plain = migrationInput('m1', { source: uriA, target: uriB });
  const input = { ...plain, policy: { ...plain.policy, approval: 'manual' as const } };
  const driver = new MachineDriver(machineContext(files), { name: 'm1', input });
  while (driver.memory.view?.phase !== 'swap') await driver.perform(await driver.next());
  const cutover = await driver.next();
  await expect(driver.perform(cutover, 2)).rejects.toMatchObject({ code: 'proof.stale' });
  await expect(driver.perform(cutover, 1)).rejects.toMatchObject({ code: 'record.superseded' });
});
