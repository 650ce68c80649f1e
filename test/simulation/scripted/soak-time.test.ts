/** Which time counts for a soak. */
import { describe, expect, test } from 'vitest';

import type { MigrationInput } from '../../../schemas/migration.ts';
import { minuteMs, openFleet } from './open-fleet.ts';

async function soaking(policy: Partial<MigrationInput['policy']> = {}) {
  const fleet = await openFleet();
  const given = { soakSeconds: 600, probeEverySeconds: 60, finalize: 'auto', ...policy } as const;
  const run = fleet.migrate('c1/n1', given);
  await fleet.waits(run, 'soak');
  const sleep = (ms: number): Promise<void> => {
    fleet.server.workerDownUntilMs = fleet.world.nowMs + ms;
    return fleet.pass(ms);
  };
  /** @returns the minutes from now until it is finalized */
  const minutesLeft = async (): Promise<number> => {
    const sinceMs = fleet.world.nowMs;
    expect(fleet.did('finalize')).toEqual([]);
    await fleet.after('c1/n1 finalize');
    return Math.round((fleet.world.nowMs - sinceMs) / minuteMs);
  };
  return { fleet, run, sleep, minutesLeft };
}

describe('a soak [CUT-25]', () => {
  test('takes the policy’s time while its probes are answered', async () => {
    const { minutesLeft } = await soaking();
    expect(await minutesLeft()).toBe(10);
  });

  test('has its end in the wait of its migration, its cluster and its fleet', async () => {
    const fleet = await openFleet({ soakSeconds: 3_600 });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'soak');
    await fleet.pass(minuteMs);
    const endOf = (id: string): number => fleet.status(id)?.waiting?.endsMs ?? NaN;
    const last = Math.max(...['n1', 'n2', 'n3'].map((member) => endOf(`replica/c1/${member}`)));
    expect([endOf('cluster/c1'), endOf(run)]).toEqual([last, last]);
    expect((last - fleet.world.nowMs) / minuteMs).toBeCloseTo(59, 0);
  });

  test('stands still while the control plane sleeps, and its status has the later end', async () => {
    const { fleet, run, sleep, minutesLeft } = await soaking();
    await fleet.pass(4.5 * minuteMs);
    await sleep(60 * minuteMs);
    await fleet.pass(minuteMs);
    expect(await fleet.waits(run, 'soak')).toContain('not counting the time without probes');
    expect(fleet.status(run)).toHaveProperty('unwatchedMs', expect.closeTo(60.5 * minuteMs, -5));
    expect(await minutesLeft()).toBe(5);
  });

  test('is repeated if it is shorter than the probes’ interval, and was slept through', async () => {
    const { sleep, minutesLeft } = await soaking({ soakSeconds: 120, probeEverySeconds: 300 });
    await sleep(60 * minuteMs);
    expect(await minutesLeft()).toBe(2);
  });

  test('stands still while the agent is unreachable', async () => {
    const { fleet, run, minutesLeft } = await soaking();
    fleet.break(`agent ${fleet.node('c1/n1').host}`);
    await fleet.pass(60 * minuteMs);
    expect(fleet.status(run)?.waiting?.kind).not.toBe('finalize');
    fleet.repair();
    expect(await minutesLeft()).toBeGreaterThanOrEqual(10);
  });

  test('stands still during a pause', async () => {
    const { fleet, run, minutesLeft } = await soaking();
    await fleet.request(run, 'pause');
    await fleet.pass(60 * minuteMs);
    await fleet.request(run, 'resume');
    expect(await minutesLeft()).toBe(10);
  });

  test('stays ended through a later sleep', async () => {
    const { fleet, run, sleep } = await soaking({ finalize: 'manual', soakSeconds: 630 });
    await fleet.waits(run, 'finalize');
    await sleep(60 * minuteMs);
    await fleet.pass(10_000);
    expect(fleet.status(run)?.waiting?.kind).toBe('finalize');
  });

  test('goes by the clock if the policy has no probes', async () => {
    const { sleep, minutesLeft } = await soaking({ probeEverySeconds: null });
    await sleep(9 * minuteMs);
    expect(await minutesLeft()).toBe(1);
  });
});
