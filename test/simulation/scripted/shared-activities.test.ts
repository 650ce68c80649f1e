/** What a migration shows and obeys when two of its steps share an activity. */
import { expect, test } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';

test('when steps share an activity, a pause during the stop still blocks the fence, and the timeline shows each step [OPS-3]', async () => {
  const fleet = await openFleet();
  Object.assign(fleet.agents, { sharesActivities: true, hookMs: 10_000 });
  const activities: string[] = [];
  fleet.beforeTask = (_, { name }) => void activities.push(name);
  const run = fleet.migrate('c1/n1');
  await fleet.until(() => activities.includes('stop'));
  await fleet.request(run, 'pause');
  await fleet.pass(minuteMs);
  expect(fleet.status(run)).toMatchObject({ phase: 'fence', waiting: { kind: 'paused' } });

  await fleet.request(run, 'resume');
  await fleet.waits(run, 'soak');
  expect(activities.slice(activities.indexOf('stop')).join(' ')).toBe(
    'stop fence stop-again copy validate swap repoint start probe',
  );
  const { timeline } = fleet.status(run) as { timeline: { phase: string; outcome: string }[] };
  const done = timeline.filter(({ outcome }) => outcome === 'done').map(({ phase }) => phase);
  expect(done.join(' ')).toBe(
    'stop fence stop-again look copy publish validate digest-again swap repoint admit start probe',
  );
});
