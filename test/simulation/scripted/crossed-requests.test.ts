/** When requests, reports and failures race, a rollout still ends and reports the true state. */
import { expect, test } from 'vitest';

import type { StartOptions } from '../temporal/workflow-run.ts';
import { minuteMs, openFleet } from './open-fleet.ts';

const { Resuming } = await import('../rollout/resuming.ts');

test('if the agent cannot confirm that a node has no process, the announced retry of its start is withdrawn, and the advised resumes finish the rollback', async () => {
  const fleet = await openFleet({ onFailure: 'rollback-cluster' });
  const client = new Resuming(fleet.server, fleet.control);
  const run = fleet.rollOut('cluster');
  await fleet.after('c1/n1 probe');
  // The `memory` family has no files, so nothing shows that a node has no process.
  fleet.break('start c1/n2');
  await fleet.waits(run, 'failed');
  await fleet.request('replica/c1/n1', 'abandon');
  await fleet.pass(15 * minuteMs);
  const texts = fleet.control.notifications.map(({ text }) => text);
  expect(texts[0]).toContain('the start of c1/n2 is repeated');
  expect(texts.at(-1)).toContain('the start of c1/n2 is no longer repeated');

  fleet.repair();
  const next = (await fleet.during(client.situation(run)))?.next;
  expect(next?.command).toBe('quorumshift cluster resume c1 --lift none');
  await fleet.during(client.send(run, next ?? {}));
  await fleet.after('c1/n2 probe-back');
  await fleet.pass(5 * minuteMs);
  const undo = (await fleet.during(client.situation(run)))?.next;
  expect(undo?.command).toMatch(/^quorumshift resume c1\/n1 --lift \w{8}$/);
  await fleet.during(client.send('replica/c1/n1', undo ?? {}));
  expect(await fleet.ends(run)).toBe('rolled-back');
  expect(fleet.did('probe-back')).toEqual(['c1/n2', 'c1/n1']);
});

test('while the store is down, restarting a finalized rollout with another policy starts no member, and later fails', async () => {
  const fleet = await openFleet();
  const run = fleet.rollOut('cluster');
  await fleet.waits(run, 'finalize');
  await fleet.request(run, 'complete');
  await fleet.after('c1/n1 finalize');
  fleet.control.storeDownUntilMs = Infinity;
  await fleet.pass(minuteMs);
  expect(fleet.did('finalize')).toHaveLength(3);
  fleet.server.terminate(run);
  await fleet.pass(minuteMs);

  const started: string[] = [];
  fleet.server.onStart = ({ workflowId }) => started.push(workflowId);
  fleet.rollOut('cluster', { soakSeconds: 60 });
  await fleet.pass(10 * minuteMs);
  fleet.control.storeDownUntilMs = 0;
  expect(await fleet.ends(run)).toBe('failed');
  expect(started).toEqual([run]);

  fleet.rollOut('cluster');
  expect(await fleet.ends(run)).toBe('finalized');
});

test('a member’s failure is notified once, even if a late duplicate start of its migration fails too', async () => {
  const fleet = await openFleet();
  let start: StartOptions | undefined;
  fleet.server.onStart = (options) => {
    if (options.workflowId !== 'replica/c1/n1') return;
    start = options;
    fleet.break('disk c1/n1');
  };
  const run = fleet.rollOut('cluster');
  await fleet.waits(run, 'stopped');
  await fleet.pass(minuteMs);
  expect(fleet.notified).toEqual([`${run} failed`]);
  if (start === undefined) throw new Error('no migration has started');
  expect((await fleet.during(fleet.server.start(start))).as).toBe('failed');
  await fleet.pass(5 * minuteMs);
  expect(fleet.notified).toEqual([`${run} failed`]);

  await fleet.request(run, 'resume');
  await fleet.pass(5 * minuteMs);
  expect(fleet.notified).toEqual([`${run} failed`, `${run} failed`]);
});

test.for([
  ['cluster/c1', 'start'],
  ['cluster/c1', 'disk'],
  ['operator', 'disk'],
] as const)(
  'a pause by %s keeps a member’s %s failure in its status, and retries nothing [ROLL-6]',
  async ([by, broken]) => {
    const fleet = await openFleet({ onFailure: 'hold' });
    const [run, member] = [fleet.rollOut('cluster'), 'replica/c1/n1'];
    await fleet.after('c1/n1 fence');
    fleet.break(`${broken} c1/n1`);
    await fleet.waits(member, 'failed');
    await fleet.pass(2 * minuteMs);
    const [{ waiting } = expect.unreachable(), notified] = [fleet.status(member), fleet.notified];
    const paused = by === run ? run : member;
    await fleet.request(paused, 'pause');
    await fleet.pass(2 * minuteMs);
    expect(fleet.status(member)).toMatchObject({ paused: true, waiting });
    expect(fleet.notified.filter((one) => one.endsWith('failed'))).toEqual(notified);

    fleet.repair();
    await fleet.request(paused, 'resume');
    await fleet.until(() => !fleet.node('c1/n1').isStopped);
  },
);

test.for(['fleet', 'cluster'] as const)(
  'the commands that a %s’s status advises continue a member that failed, was paused and was then terminated [OPS-16]',
  async (scope) => {
    const fleet = await openFleet({ onFailure: 'hold' });
    const client = new Resuming(fleet.server, fleet.control);
    const [run, member] = [fleet.rollOut(scope), 'replica/c1/n1'];
    await fleet.after('c1/n1 fence');
    fleet.break('disk c1/n1');
    await fleet.waits(member, 'failed');
    await fleet.pass(2 * minuteMs);
    await fleet.request(member, 'pause');
    await fleet.pass(minuteMs);
    fleet.repair();
    fleet.server.terminate(member);
    const { down, next } = (await fleet.during(client.situation(run))) ?? expect.unreachable();
    expect([down, next?.command]).toEqual([['c1/n1'], 'quorumshift resume c1/n1 --if-interrupted']);

    await fleet.during(client.send(member, next ?? {}));
    await fleet.pass(minuteMs);
    expect(fleet.node('c1/n1').isStopped).toBe(true);
    const lift = (await fleet.during(client.situation(run)))?.next;
    expect(lift?.command).toContain('quorumshift resume c1/n1 --lift ');
    await fleet.during(client.send(member, lift ?? {}));
    await fleet.until(() => !fleet.node('c1/n1').isStopped);
  },
);
