import { readFile, writeFile } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { fleetHealth } from '../../../control/health/fleet-health.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';

test.skipIf(missing('temporal'))(
  'the control worker and doctor report what would block a schedule, and each change is notified once [OPS-12]',
  { timeout: 400_000 },
  async () => {
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a'],
      withOneLeft: ['a'],
    });
    onTestFinished(() => fleet.close());
    const config = JSON.parse(await readFile(fleet.path('control.json'), 'utf8')) as object;
    await writeFile(
      fleet.path('control.json'),
      JSON.stringify({ ...config, fleetCheckSeconds: 5 }),
    );
    const store = await openControlStore(fleet);
    onTestFinished(() => store.close());
    const inventory = fleet.path('inventory.yaml');
    await Promise.all([fleet.run(), fleet.cli('inventory', 'put', inventory)]);
    const policy = (await fleet.files({ finalize: 'per-cluster' })).slice(2);
    await fleet.cli(
      'schedule',
      'create',
      'leap',
      '--fleet',
      'f',
      '--cron',
      '0 4 29 feb *',
      ...policy,
    );
    const row = async () => (await fleetHealth(store))[0];
    await eventually('the first check', async () => {
      const seen = await row();
      return seen?.nextRun != null && seen.checkedMs !== null;
    });
    expect(await row()).toMatchObject({
      health: 'healthy',
      problems: [],
      usage: { diskHost: 'm1' },
    });

    await fleet.changeViews('a', { changePending: true });
    await fleet.untilNotified(/cluster a is not ready for the next run of leap/);
    const toldMs = Date.now();
    await eventually('another check', async () => ((await row())?.checkedMs ?? 0) > toldMs);
    const schedules = new ScheduleClient({ client: fleet.temporal });
    await schedules.trigger('leap');
    await fleet.until('f', 'it is rolled out', ({ counts }) => counts.moving === 1);
    await schedules.trigger('leap');
    await fleet.untilNotified(/schedule leap has skipped 1 run,/);
    const told = (await fleet.notices()).filter((text) => text.includes('not ready'));
    expect(told).toEqual([...new Set(told)]);
    await fleet.changeViews('a', { changePending: false });
    expect(await fleet.outcome('f')).toBe('finalized');
    await fleet.untilNotified(/cluster a passes its checks again/);
    expect(await fleet.cli('fleet', 'health', '--check')).toMatch(
      /a +healthy .* rocksdb .* succeeded/,
    );
    expect(await store.health.scheduledRuns('f')).toMatchObject([
      { outcomes: [{ outcome: 'finalized', clusters: 1 }], freedBytes: expect.any(Number) },
    ]);

    await writeFile(inventory, (await readFile(inventory, 'utf8')).replaceAll('a-n3', 'a-other'));
    await fleet.cli('inventory', 'put', inventory);
    await fleet.changeViews('a', { changePending: true });
    await expect(fleet.cli('doctor', '--stored')).rejects.toMatchObject({
      code: 8,
      stdout: expect.stringMatching(/problem schedule leap.*outdated.*problem cluster a/s),
    });
  },
);
