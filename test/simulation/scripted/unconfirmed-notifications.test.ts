/** A run continues as new after the store has kept a notification, but before it has said so. */
import { describe, expect, test } from 'vitest';

import type { StepResult } from '../../../schemas/binding-record.ts';
import { inWorkflow } from './in-workflow.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const { keepNotifying } = await import('../../../workflows/shared/notices.ts');
const { keepReporting } = await import('../../../workflows/shared/problems.ts');
const { condition } = await import('../boundaries/temporal-workflow.ts');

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

describe('notifications that a run has handed over [OPS-18]', () => {
  const outage = { members: [], stopped: [], texts: [], left: [], voters: null };
  const calm = {
    problem: () => null,
    isUndecided: () => false,
    progress: () => '',
    mayHaveStoppedServer: () => true,
    look: async () => outage,
    subject: () => 'cluster/c1',
  };

  test('keep the id only of an event that still lasts', async () => {
    const notified = { 'unconfirmed disk low': 'a', 'unconfirmed disk full': 'b' };
    const event = () => ({ key: 'low', kind: 'waiting', text: '9 MiB are free' }) as const;
    const fleet = await openFleet();
    await inWorkflow(fleet, 'replica/c1/n1', () =>
      condition(keepNotifying(notified, { topic: 'disk', subject: 'replica/c1/n1', event })),
    );
    expect(fleet.control.notifications).toMatchObject([{ id: 'a' }]);
    expect(notified).toEqual({ disk: 'low' });
  });

  test('are sent again if the store has not confirmed them', async () => {
    const unconfirmed = {
      id: 'a',
      kind: 'failed',
      subject: 'cluster/c1',
      text: 'The rollout of c1 has stopped: it is broken. Run "quorumshift cluster status c1".',
    } as const;
    const told = { members: [], remedy: '', atMs: 0, unconfirmed };
    const fleet = await openFleet();
    await inWorkflow(fleet, 'cluster/c1', () => void keepReporting(told, calm));
    await fleet.pass(1_000);
    expect(fleet.control.notifications).toEqual([unconfirmed]);
    expect(told).not.toHaveProperty('unconfirmed');
  });

  test('follow a server that is still down, but not a planned stop', async () => {
    const told = { members: ['n1', 'n2'], remedy: '', atMs: 0 };
    const look = async () => ({ ...outage, members: ['n2', 'n3'], stopped: ['n3'] });
    const fleet = await openFleet();
    await inWorkflow(fleet, 'cluster/c1', () => void keepReporting(told, { ...calm, look }));
    await fleet.pass(1_000);
    expect(fleet.control.notifications).toMatchObject([{ kind: 'ended', text: 'n1 serves again' }]);
    expect(told.members).toEqual(['n2']);
  });
});
