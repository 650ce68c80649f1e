/**
 * A hold that no workflow accepts is stored, and has the effect that its answer states [OPS-20].
 */
import { describe, expect, test } from 'vitest';

import { decisionOf } from '../../../core/decisions/decision.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { Setting } from './scripted-fleet.ts';

const { keepHold } = await import('../../../control/runs/stored-decisions.ts');
const { Holding } = await import('../rollout/holding.ts');
const { Resuming } = await import('../rollout/resuming.ts');

const [run, cluster, member] = ['fleet/prod', 'cluster/c1', 'replica/c1/n1'];
const stop = { kind: 'stopped', by: 'ann', reason: 'errors' } as const;
const pause = { kind: 'paused', by: 'bob', reason: 'a new disk' } as const;

/** Runs a fleet until its first member has ended this step. */
async function fleetAfter(step: string, setting: Setting = {}) {
  const fleet = await openFleet({ finalize: 'per-cluster', ...setting });
  const holding = new Holding(fleet.server, fleet.control);
  const client = new Resuming(fleet.server, fleet.control);
  fleet.rollOut('fleet');
  await fleet.after(`c1/n1 ${step}`);
  const hold = (name: string, given: Parameters<typeof holding.hold>[1]) =>
    fleet.during(holding.hold(name, given));
  const authors = async (name = run): Promise<string[] | undefined> =>
    (await fleet.during(client.situation(name)))?.holds.map(({ by }) => by);
  /** Runs the command that the status prints. */
  const follow = async (name = run): Promise<void> => {
    const { next = null } = (await fleet.during(client.situation(name))) ?? {};
    if (next === null) throw new Error('no command is printed');
    await fleet.during(client.send(next.subject, next));
    await fleet.pass(minuteMs);
  };
  const stopWorker = (forMs = 2 * minuteMs): void => {
    fleet.server.workerDownUntilMs = fleet.world.nowMs + forMs;
  };
  return { fleet, holding, client, hold, authors, follow, stopWorker };
}

describe('while the control worker is down', () => {
  test.for([false, true])(
    'an emergency stop that is sent twice without a worker blocks the next node, counts once, and stays lifted (late update: %s)',
    async (isLate) => {
      const { fleet, holding, hold, authors, follow, stopWorker } = await fleetAfter('probe');
      holding.deliversLateUpdates = isLate;
      stopWorker();
      const request = { ...stop, operationId: 'once' };
      // As far as anybody can tell without a worker, the first node is still down.
      for (const _ of [1, 2]) expect(await hold(run, request)).toBe('hold.not-on-machine');
      // The cluster wakes long before its fleet.
      fleet.server.wakesAfterMs = (workflowId) => (workflowId === run ? 5 * minuteMs : 0);
      await fleet.pass(15 * minuteMs);
      expect(fleet.did('stop')).toEqual(['c1/n1']);
      expect(await authors()).toEqual(['ann']);
      await follow();
      fleet.server.loseAll();
      expect(await authors()).toEqual([]);
      expect(await hold(run, request)).toBe('lifted already');
      await follow();
      expect(await fleet.ends(run)).toBe('finalized');
    },
  );

  test('a fleet’s queued emergency stop does not block a cluster’s later rollback', async () => {
    const { fleet, hold, stopWorker } = await fleetAfter('probe', { soakSeconds: 3600 });
    // The cluster must get the stop from its fleet, before it finds it in the store.
    await fleet.waits(cluster, 'soak');
    stopWorker();
    await hold(run, stop);
    await fleet.pass(5 * minuteMs);
    await fleet.request(cluster, 'rollback');
    expect(await fleet.ends(cluster)).toBe('rolled-back');
  });

  test('a pause that is queued without a worker is not lifted by a resume that was accepted earlier', async () => {
    const { fleet, hold, authors, stopWorker } = await fleetAfter('probe');
    await fleet.request(cluster, 'pause', { by: 'eve' });
    fleet.control.storeDownUntilMs = Infinity;
    await fleet.lift(cluster);
    stopWorker();
    fleet.control.storeDownUntilMs = 0;
    expect(await hold(cluster, pause)).toMatch(/kept|not-on-machine/);
    await fleet.pass(5 * minuteMs);
    fleet.server.loseAll();
    expect(await authors(cluster)).toEqual(['bob']);
  });

  test('a member’s pause without a worker is reported as not on its machine, and takes effect once a worker is back', async () => {
    const { fleet, hold, authors, follow, stopWorker } = await fleetAfter('fence');
    stopWorker();
    expect(await hold(member, pause)).toBe('hold.not-on-machine');
    await fleet.pass(20 * minuteMs);
    expect([fleet.did('start'), await authors()]).toEqual([[], ['bob']]);
    await follow();
    // Its next workflow must not find the pause again.
    fleet.server.terminate(member);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('an emergency stop that is queued without a worker halts a rollback before its next node', async () => {
    const { fleet, hold, stopWorker } = await fleetAfter('probe', { finalize: 'manual' });
    await fleet.waits(cluster, 'finalize');
    await fleet.request(run, 'rollback');
    await fleet.until(() => fleet.did('probe-back').length === 1);
    stopWorker();
    expect(await hold(run, stop)).toMatch(/kept|not-on-machine/);
    fleet.server.wakesAfterMs = (workflowId) => (workflowId === run ? 5 * minuteMs : 0);
    await fleet.pass(15 * minuteMs);
    expect(fleet.did('rollback-stop')).toHaveLength(1);
  });

  test('without a worker, the stop of a fleet whose members all soak is queued with no warning about machines', async () => {
    const { fleet, hold, stopWorker } = await fleetAfter('probe', { finalize: 'manual' });
    await fleet.waits(cluster, 'finalize');
    stopWorker();
    expect(await hold(run, stop)).toBe('hold.kept');
  });

  test('without a worker and without the store, an emergency stop is not reported as queued', async () => {
    const { fleet, hold, stopWorker } = await fleetAfter('probe');
    stopWorker();
    fleet.control.storeDownUntilMs = Infinity;
    expect(await hold(run, stop)).toBe('control.unreachable');
    fleet.server.terminate(run);
    expect(await hold(run, stop)).toBe('hold.not-kept');
  });
});

test.for([run, cluster, member])(
  'a pause of %s that is sent while Temporal is down takes effect afterwards',
  async (name) => {
    const { fleet, holding, hold, authors, follow, stopWorker } = await fleetAfter('fence');
    stopWorker();
    holding.temporalDownUntilMs = fleet.server.workerDownUntilMs;
    expect(await hold(name, pause)).toBe(name === member ? 'hold.not-on-machine' : 'hold.kept');
    await fleet.pass(15 * minuteMs);
    expect(await authors()).toEqual(['bob']);
    if (name !== member) expect(fleet.did('swap')).toEqual([]);
    await follow();
    expect(await fleet.ends(run)).toBe('finalized');
  },
);

describe.for(['terminated', 'lost'])('if a fleet with a node down was %s', (cause) => {
  async function interrupted() {
    const all = await fleetAfter('fence');
    const { server } = all.fleet;
    if (cause === 'lost') server.loseAll();
    else for (const name of [run, cluster, member]) server.terminate(name);
    return all;
  }

  test.for([run, cluster, member])(
    'a pause of the interrupted %s keeps its stopped node down until the pause is lifted [AVAIL-6]',
    async (name) => {
      const { fleet, hold, authors, follow } = await interrupted();
      expect(await hold(name, pause)).toBe(name === member ? 'in effect' : 'hold.kept');
      await fleet.pass(20 * minuteMs);
      expect(await authors()).toEqual(['bob']);
      await follow();
      await fleet.pass(20 * minuteMs);
      expect([fleet.node('c1/n1').isStopped, await authors()]).toEqual([true, ['bob']]);
      await follow();
      expect(await fleet.ends(run)).toBe('finalized');
    },
  );

  test('a pause of an interrupted run reports that it has not reached the machine, and the next workflow obeys it', async () => {
    const { fleet, hold, authors, follow } = await interrupted();
    fleet.break('agent m1');
    expect(await hold(cluster, { ...pause, by: 'eve' })).toBe('hold.not-on-machine');
    expect(await hold(member, pause)).toBe('hold.not-on-machine');
    fleet.repair();
    expect(await authors()).toEqual(['eve', 'bob']);
    for (const left of [['eve', 'bob'], ['bob']]) {
      await follow();
      expect([await authors(), fleet.did('copy')]).toEqual([left, []]);
    }
    await follow();
    expect(await fleet.ends(run)).toBe('finalized');
  });
});

test('pausing a terminated cluster keeps its member’s node down, although the member’s workflow still runs [AVAIL-6]', async () => {
  const { fleet, hold, follow } = await fleetAfter('fence');
  for (const name of [run, cluster]) fleet.server.terminate(name);
  expect(await hold(cluster, pause)).toBe('hold.kept');
  await fleet.pass(20 * minuteMs);
  expect(fleet.node('c1/n1').isStopped).toBe(true);
  await follow();
  await follow();
  expect(await fleet.ends(run)).toBe('finalized');
});

test.for([run, cluster, member])(
  'a hold of %s is not reported as in effect while the stopped node’s agent is unreachable [AVAIL-6]',
  async (name) => {
    const { fleet, hold } = await fleetAfter('fence');
    fleet.break('agent m1');
    expect(await hold(name, name === run ? stop : pause)).toBe('hold.not-on-machine');
    fleet.repair();
    await fleet.pass(2 * minuteMs);
    expect(await hold(name, { ...pause, by: 'eve' })).toBe('in effect');
  },
);

test('a paused member stays paused after its workflow is terminated, and one resume lifts the pause', async () => {
  const { fleet, authors, follow } = await fleetAfter('fence');
  await fleet.request(member, 'pause', pause);
  await fleet.pass(5_000);
  fleet.server.terminate(member);
  await fleet.pass(20 * minuteMs);
  expect([fleet.did('start'), await authors()]).toEqual([[], ['bob']]);
  expect(fleet.audited(member)).toBe('pause');
  await follow();
  expect(await fleet.ends(run)).toBe('finalized');
});

test.for([run, cluster])('a rollback of %s waits for a member’s own pause', async (rollout) => {
  const { fleet, authors, follow } = await fleetAfter('fence');
  await fleet.request(member, 'pause', pause);
  await fleet.pass(minuteMs);
  await fleet.request(rollout, 'rollback');
  await fleet.pass(20 * minuteMs);
  expect([fleet.node('c1/n1').isStopped, await authors()]).toEqual([true, ['bob']]);
  await follow();
  expect(fleet.node('c1/n1').isStopped).toBe(false);
});

test.for([false, true])(
  'a fleet’s rollback waits at a cluster that was paused before its turn (lost fleet: %s)',
  async (isLost) => {
    const { fleet, authors, follow } = await fleetAfter('probe', {
      clusters: 2,
      waves: [{ clusters: '100%' }],
      concurrency: { clusters: 1 },
      finalize: 'manual',
    });
    await fleet.waits(run, 'finalize');
    await fleet.request(run, 'rollback');
    await fleet.after('c2/n3 rollback-stop');
    await fleet.request(cluster, 'pause', pause);
    if (isLost) {
      fleet.server.terminate(run);
      await fleet.resume(run);
    }
    await fleet.pass(20 * minuteMs);
    expect(fleet.did('rollback-stop')).toEqual(['c2/n3', 'c2/n2', 'c2/n1']);
    expect(await authors()).toEqual(['bob']);
    await follow();
    expect(await fleet.ends(run)).toBe('rolled-back');
  },
);

test('a fleet’s rollback does not lift a cluster’s pause that arrives before the rollback order', async () => {
  const { fleet, authors, follow } = await fleetAfter('probe');
  fleet.server.latencyMs = () => 5_000;
  await fleet.request(run, 'rollback');
  await fleet.pass(100);
  await fleet.request(cluster, 'pause', pause);
  await fleet.pass(20 * minuteMs);
  expect([fleet.did('rollback-stop'), await authors()]).toEqual([[], ['bob']]);
  await follow();
  expect(await fleet.ends(run)).toBe('rolled-back');
});

test('a fleet’s rollback waits for a cluster’s earlier pause', async () => {
  const { fleet, authors, follow } = await fleetAfter('probe', { soakSeconds: 3600 });
  await fleet.request(cluster, 'pause', pause);
  await fleet.pass(minuteMs);
  await fleet.request(run, 'rollback');
  await fleet.pass(20 * minuteMs);
  expect([fleet.did('rollback-stop'), await authors()]).toEqual([[], ['bob']]);
  await follow();
  expect(await fleet.ends(run)).toBe('rolled-back');
});

test('a resumed cluster passes a queued pause on to its running member', async () => {
  const { fleet } = await fleetAfter('stop');
  fleet.server.terminate(run);
  fleet.server.terminate(cluster);
  const hold = decisionOf('paused', cluster, { ...pause, operationId: 'unsent' });
  await fleet.during(keepHold(fleet.control.store, { subject: cluster, id: 'r1', hold }));
  await fleet.resume(cluster);
  await fleet.pass(minuteMs);
  expect(fleet.status(member)).toMatchObject({ paused: true });
});

test.for([false, true])(
  'a cluster’s resume restarts a terminated member’s node, unless the member has its own pause (own pause: %s) [AVAIL-5]',
  async (hasOwnPause) => {
    const { fleet, authors } = await fleetAfter('fence');
    await fleet.request(cluster, 'pause');
    if (hasOwnPause) await fleet.request(member, 'pause', pause);
    await fleet.pass(minuteMs);
    // Only the run that has started a member hears of its termination.
    fleet.server.terminate(cluster);
    await fleet.pass(minuteMs);
    fleet.server.terminate(member);
    const { holds = [] } = fleet.status(cluster)?.accounts?.[0] ?? {};
    await fleet.request(cluster, 'resume', { lift: holds.map(({ id }) => id) });
    await fleet.pass(2 * minuteMs);
    expect([fleet.node('c1/n1').isStopped, await authors()]).toEqual([
      hasOwnPause,
      hasOwnPause ? ['bob'] : [],
    ]);
  },
);

test('a fleet’s resume does not lift a cluster’s pause that arrives before the resume order', async () => {
  const { fleet, authors } = await fleetAfter('probe', { soakSeconds: 3600 });
  await fleet.request(run, 'pause');
  await fleet.waits(cluster, 'paused');
  fleet.server.latencyMs = () => 5_000;
  await fleet.request(run, 'resume');
  await fleet.pass(100);
  await fleet.request(cluster, 'pause', pause);
  await fleet.pass(5 * minuteMs);
  expect(await authors()).toEqual(['bob']);
});

test('an operator can continue one cluster of a terminated fleet by naming its stop', async () => {
  const { fleet, hold } = await fleetAfter('probe');
  fleet.server.terminate(run);
  expect(await hold(run, stop)).toBe('hold.kept');
  await fleet.waits(cluster, 'paused');
  await fleet.request(cluster, 'resume');
  await fleet.pass(10 * minuteMs);
  expect(fleet.did('stop')).toEqual(['c1/n1']);
  const { holds = [] } = fleet.status(cluster)?.accounts?.[0] ?? {};
  await fleet.request(cluster, 'resume', { lift: holds.map(({ id }) => id) });
  expect(await fleet.ends(cluster)).toBe('finalized');
});

test('a rollback restarts a stopped node even while the store is down [AVAIL-6]', async () => {
  const { fleet } = await fleetAfter('fence');
  fleet.control.storeDownUntilMs = Infinity;
  fleet.server.terminate(member);
  await fleet.pass(minuteMs);
  await fleet.request(cluster, 'rollback');
  await fleet.pass(minuteMs);
  expect(fleet.node('c1/n1').isStopped).toBe(false);
});

test('a restarted single migration keeps its throttle and a queued pause, and the pause stays lifted after one resume', async () => {
  const fleet = await openFleet();
  const client = new Resuming(fleet.server, fleet.control);
  fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.waits(member, 'soak');
  await fleet.request(member, 'throttle', { bytesPerSecond: 1e9 });
  await fleet.pass(5_000);
  fleet.server.terminate(member);
  const holding = new Holding(fleet.server, fleet.control);
  expect(await fleet.during(holding.hold(member, pause))).toBe('in effect');
  fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.waits(member, 'paused');
  expect(fleet.status(member)).toMatchObject({ bytesPerSecond: 1e9 });
  const { next } = (await fleet.during(client.situation(member))) ?? {};
  await fleet.during(client.send(member, next ?? {}));
  await fleet.request(member, 'throttle', { bytesPerSecond: null });
  await fleet.waits(member, 'soak');
  fleet.server.terminate(member);
  fleet.migrate('c1/n1', { finalize: 'auto' });
  expect(await fleet.ends(member)).toBe('finalized');
  expect(await fleet.during(holding.hold(member, pause))).toBe('rollout.illegal-action');
});

describe('advice [OPS-18]', () => {
  test.for([member, cluster])(
    'the resume command in a failure’s notification does not lift a later pause of %s',
    async (name) => {
      const { fleet, client, authors } = await fleetAfter('fence', { onFailure: 'hold' });
      fleet.break('start c1/n1');
      await fleet.until(() => fleet.notified.includes(`${run} failed`));
      const text = fleet.control.notifications.at(-1)?.text;
      expect(text).toContain('run "quorumshift fleet resume prod --lift none"');
      await fleet.request(name, 'pause', pause);
      fleet.repair();
      await fleet.during(client.send(run, { lift: [] }));
      await fleet.pass(20 * minuteMs);
      expect([fleet.did('start'), await authors()]).toEqual([[], ['bob']]);
    },
  );

  test('the notification of a member whose rollout was terminated names the interruption, the automatic restart and the resume command', async () => {
    const { fleet, client } = await fleetAfter('fence');
    for (const name of [run, cluster]) fleet.server.terminate(name);
    await fleet.until(() => fleet.notified.includes(`${member} waiting`));
    expect(fleet.control.notifications.at(-1)?.text).toMatch(
      /its rollout is interrupted.*is started automatically.*cluster resume c1 --if-interrupted/,
    );
    expect(await fleet.during(client.situation(member))).toMatchObject({
      automatic: [{ action: 'rescue' }],
      next: { command: 'quorumshift cluster resume c1 --if-interrupted' },
    });
  });
});
