import { describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import type { LoggedActivity } from '../../soak/fleet/simulated-agents.ts';
import { failing, haveFailed, haveMoved, rollOut, until } from './small-fleet.ts';

/** The clusters in the order in which they were worked on. */
function turnsOf(lines: readonly LoggedActivity[]): string[] {
  const work = lines.filter(({ replica, activity }) => replica !== '' && activity !== 'setControl');
  const clusters = work.map(({ replica }) => replica.split('/')[0] ?? '');
  return clusters.filter((cluster, i) => cluster !== clusters[i - 1]);
}

describe.skipIf(missing('temporal'))('where every step takes milliseconds', () => {
  test('a member is asked how it is before the next one is stopped, there and back [ROLL-3]', async () => {
    const fleet = await rollOut({ names: ['a'], doomed: [] }, haveMoved);
    await fleet.client.rollback('f', 'a drill');
    expect(await fleet.client.result('f')).toMatchObject({ outcome: 'rolled-back' });
    const unasked = new Set<string>();
    const unaskedAtStops: string[][] = [];
    for (const { replica, activity, event } of await fleet.activities()) {
      if (event !== 'begin') continue;
      if (['start', 'start-back'].includes(activity)) unasked.add(replica);
      if (activity === 'readMember') unasked.delete(replica);
      if (['stop', 'rollback-stop'].includes(activity)) unaskedAtStops.push([...unasked]);
    }
    expect(unaskedAtStops).toEqual([[], [], [], [], [], []]);
  });

  test('clusters that have failed are tried again within the fleet’s limit [ROLL-6]', async () => {
    const fleet = await rollOut(failing, haveFailed);
    const before = (await fleet.activities()).length;
    await fleet.mend();
    await fleet.client.resume('f');
    await until(fleet, haveMoved);
    expect(turnsOf((await fleet.activities()).slice(before))).toEqual(['a', 'b']);
  });

  test('also when reports of the failure are still on their way [ROLL-6]', async () => {
    const fleet = await rollOut(failing, haveFailed);
    const before = (await fleet.activities()).length;
    await fleet.mend();
    // A cluster gets its orders one by one, and answers each that is before the resume: "failed".
    const rates = Array.from({ length: 8 }, (_, n) => 1e9 + n);
    const throttled = rates.map((rate) => fleet.client.throttle('f', rate));
    await Promise.all([...throttled, fleet.client.resume('f')]);
    await until(fleet, haveMoved);
    expect(turnsOf((await fleet.activities()).slice(before))).toEqual(['a', 'b']);
  });

  test('they go back within that limit too, and without another step forward [ROLL-6]', async () => {
    const fleet = await rollOut(failing, haveFailed);
    const before = (await fleet.activities()).length;
    await fleet.client.rollback('f', 'a drill');
    expect(await fleet.client.result('f')).toMatchObject({ outcome: 'rolled-back' });
    const since = (await fleet.activities()).slice(before);
    expect.soft(turnsOf(since)).toEqual(['b', 'a']);
    expect(since.filter(({ activity }) => activity === 'copy')).toEqual([]);
  });
});
