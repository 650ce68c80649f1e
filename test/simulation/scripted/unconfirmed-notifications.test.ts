/** A run continues as new after the store has kept a notification, but before it has said so. */
import { expect, test } from 'vitest';

import type { StepResult } from '../../../schemas/binding-record.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

/** Hands the run over during its first notification of this text, and counts all of them. */
async function timesNotified(fleet: ScriptedFleet, run: string, text: string): Promise<number> {
  const { server, control } = fleet;
  control.afterNotification = () => fleet.world.sleep(5_000);
  const count = (): number => control.notifications.filter((one) => one.text.includes(text)).length;
  await fleet.until(() => count() > 0);
  const first = server.runOf(run);
  server.suggestContinueAsNew(run);
  await fleet.request(run, 'pause');
  await fleet.pass(1_000);
  expect(first?.closing?.as).toBe('continued');
  await fleet.pass(minuteMs);
  return count();
}

test('a migration notifies of a low disk once [OPS-18] [SPACE-6]', async () => {
  const fleet = await openFleet();
  const lowSpace = '9 MiB are free';
  // The fleet's storage has no disks that could fill.
  fleet.afterTask = (_node, { name }, answer) => {
    if (name === 'probe')
      Object.assign((answer as { result: StepResult }).result.info, { lowSpace });
  };
  expect(await timesNotified(fleet, fleet.migrate('c1/n1'), lowSpace)).toBe(1);
});

test('a fleet asks for the approval of a wave once', async () => {
  const waves = [{ clusters: 1 }, { clusters: '100%' }];
  const fleet = await openFleet({ clusters: 2, shape: 'binary', waves, approval: 'per-wave' });
  expect(await timesNotified(fleet, fleet.rollOut('fleet'), 'fleet approve')).toBe(1);
});
