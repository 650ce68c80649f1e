/** A freeze starts nothing new, and never keeps a node down [OPS-21]. */
import { describe, expect, test } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';
import type { Setting } from './scripted-fleet.ts';

const { Freezing } = await import('../rollout/freezing.ts');

const [run, cluster, member] = ['fleet/prod', 'cluster/c1', 'replica/c1/n1'];
const hourMs = 60 * minuteMs;
const inOneWave: Setting = { waves: [{ clusters: '100%' }], concurrency: { clusters: 1 } };

async function open(setting: Setting = {}) {
  const fleet = await openFleet({ finalize: 'per-cluster', ...setting });
  const freezing = new Freezing(fleet.world, fleet.control);
  fleet.beforeTask = (node, task) => freezing.beforeTask(node, task);
  const stoppedClusters = (): string[] => [
    ...new Set(fleet.did('stop').map((name) => name.slice(0, 2))),
  ];
  return { fleet, freezing, stoppedClusters };
}

describe('a frozen cluster', () => {
  test('the rollout of a frozen cluster takes no step, names the freeze, and continues once it is lifted', async () => {
    const { fleet, freezing } = await open();
    const id = freezing.create({ cluster: 'c1' });
    fleet.rollOut('cluster');
    expect(await fleet.waits(cluster, 'frozen')).toBe(
      'ann has frozen cluster c1 without an end (freeze f1): an incident',
    );
    await fleet.pass(hourMs);
    expect(fleet.steps).toEqual([]);
    freezing.lift(id);
    await fleet.pass(6 * minuteMs);
    expect(fleet.did('stop')).toContain('c1/n1');
    expect(await fleet.ends(cluster)).toBe('finalized');
  });

  test('a store worker’s signal wakes a frozen rollout only if the freeze has really been lifted', async () => {
    const { fleet, freezing } = await open();
    const id = freezing.create({ cluster: 'c1' });
    fleet.rollOut('cluster');
    await fleet.pass(hourMs);
    const isFrozenAfterSignal = async (): Promise<boolean> => {
      await fleet.during(fleet.server.signal(cluster, { name: 'freezeLifted', given: undefined }));
      await fleet.pass(2_000);
      return fleet.status(cluster)?.waiting?.kind === 'frozen';
    };
    expect(await isFrozenAfterSignal()).toBe(true);
    freezing.lift(id);
    expect(await isFrozenAfterSignal()).toBe(false);
  });

  test('after a freeze begins, a rollout restarts its stopped member, and stops no other until the freeze ends', async () => {
    const { fleet, freezing } = await open();
    fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    freezing.create({ untilMs: fleet.world.nowMs + hourMs });
    // The migration outlasts every answer that the cluster has got before.
    fleet.break('agent m1');
    await fleet.pass(20_000);
    fleet.repair();
    await fleet.waits(cluster, 'frozen');
    await fleet.pass(hourMs / 2);
    expect([fleet.did('stop'), fleet.did('start')]).toEqual([['c1/n1'], ['c1/n1']]);
    expect(await fleet.ends(cluster)).toBe('finalized');
  });

  test('a rollout does not transfer leadership during a freeze', async () => {
    const { fleet, freezing } = await open();
    fleet.rollOut('cluster');
    await fleet.after('c1/n2 stop');
    await fleet.request(cluster, 'pause');
    const id = freezing.create();
    await fleet.pass(2 * minuteMs);
    await fleet.request(cluster, 'resume');
    await fleet.waits(cluster, 'frozen');
    await fleet.pass(hourMs);
    expect([fleet.group('c1').leader?.member, fleet.did('start').length]).toEqual(['n3', 2]);
    freezing.lift(id);
    expect(await fleet.ends(cluster)).toBe('finalized');
  });

  test('a permission to stop a member expires when a planned freeze begins', async () => {
    const { fleet, freezing } = await open();
    const fromMs = fleet.world.nowMs + 20_000;
    const id = freezing.create({ fromMs });
    // The member gets its permission before the freeze, and can use it only afterwards.
    fleet.rollOut('cluster');
    await fleet.until(() => fleet.audited(cluster).includes('stop-member'));
    fleet.server.workerDownUntilMs = fromMs + 5_000;
    await fleet.waits(cluster, 'frozen');
    await fleet.pass(hourMs);
    expect([fleet.steps, fleet.server.isRunning('group/c1')]).toEqual([[], false]);
    freezing.lift(id);
    expect(await fleet.ends(cluster)).toBe('finalized');
  });

  test.for([
    ['cluster', 'per-cluster'],
    ['fleet', 'per-wave'],
  ] as const)(
    'during a freeze, a %s is finalized by an operator’s request, but not by the policy %s',
    async ([scope, finalize]) => {
      const { fleet, freezing } = await open({ finalize, soakSeconds: 600 });
      const root = fleet.rollOut(scope);
      await fleet.waits(cluster, 'soak');
      freezing.create();
      await fleet.waits(cluster, 'frozen');
      await fleet.pass(hourMs);
      expect(fleet.did('finalize')).toEqual([]);
      await fleet.request(root, 'complete');
      expect(await fleet.ends(root)).toBe('finalized');
    },
  );

  test('a rollout that is lost and resumed during a freeze stays frozen, and can be rolled back', async () => {
    const { fleet, freezing } = await open();
    fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    await fleet.request(cluster, 'pause');
    freezing.create();
    fleet.server.loseAll();
    await fleet.resume(cluster);
    await fleet.pass(minuteMs);
    await fleet.request(cluster, 'resume');
    await fleet.waits(cluster, 'frozen');
    await fleet.pass(10 * minuteMs);
    expect(fleet.did('start')).toEqual(['c1/n1']);
    await fleet.request(cluster, 'rollback');
    expect(await fleet.ends(cluster)).toBe('rolled-back');
  });

  test('a freeze does not keep the agent from restarting a node whose rollout was terminated [AVAIL-6]', async () => {
    const { fleet, freezing } = await open();
    fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    freezing.create();
    fleet.server.terminate(cluster);
    await fleet.pass(20 * minuteMs);
    expect(fleet.node('c1/n1').isStopped).toBe(false);
  });

  test('a rollout that has been frozen for an hour polls the store about every five minutes', async () => {
    const { fleet, freezing } = await open();
    freezing.create();
    fleet.rollOut('cluster');
    await fleet.pass(hourMs);
    const { freezes } = fleet.control.store;
    const [read, times] = [freezes.open.bind(freezes), [] as number[]];
    Object.assign(freezes, { open: () => (times.push(fleet.world.nowMs), read()) });
    await fleet.pass(hourMs);
    expect(times.length).toBeOneOf([11, 12]);
  });
});

describe('a fleet', () => {
  test('a fleet migrates the rest of a wave around a frozen cluster, and begins the next wave only after the lift', async () => {
    const waves = [{ clusters: 2 }, { clusters: '100%' }];
    const { fleet, freezing, stoppedClusters } = await open({ ...inOneWave, clusters: 3, waves });
    const id = freezing.create({ cluster: 'c1' });
    fleet.rollOut('fleet');
    expect(await fleet.waits(run, 'frozen')).toMatch(/c1.*freeze f1/);
    await fleet.pass(hourMs);
    expect([stoppedClusters(), fleet.server.isRunning(cluster)]).toEqual([['c2'], false]);
    freezing.lift(id);
    expect(await fleet.ends(run)).toBe('finalized');
    expect(stoppedClusters()).toEqual(['c2', 'c1', 'c3']);
  });

  test.for(['a skip', 'skipBlockedAfterSeconds', 'its deadline'])(
    'a fleet ends without its frozen cluster after %s',
    async (how) => {
      const { fleet, freezing, stoppedClusters } = await open({
        ...inOneWave,
        clusters: 2,
        ...(how === 'skipBlockedAfterSeconds' && { skipBlockedAfterSeconds: 3600 }),
        ...(how === 'its deadline' && { deadlineSeconds: 3600 }),
      });
      freezing.create({ cluster: 'c1' });
      fleet.rollOut('fleet');
      await fleet.waits(run, 'frozen');
      await fleet.pass(hourMs / 2);
      expect(fleet.server.isRunning(run)).toBe(true);
      if (how === 'a skip') await fleet.request(run, 'skip', { cluster: 'c1' });
      expect(await fleet.ends(run)).toBe('partly');
      expect(stoppedClusters()).toEqual(['c2']);
    },
  );

  test('a fleet begins no cluster during a global freeze, and finishes after the freeze expires', async () => {
    const { fleet, freezing } = await open({ ...inOneWave, clusters: 2 });
    freezing.create({ untilMs: fleet.world.nowMs + hourMs });
    fleet.rollOut('fleet');
    await fleet.waits(run, 'frozen');
    await fleet.pass(hourMs - minuteMs);
    expect(fleet.server.runningIds()).toEqual([run]);
    expect(await fleet.ends(run)).toBe('finalized');
  });
});

describe('a single migration', () => {
  test('a frozen single migration waits before it stops its node, and does not hold the group’s lock', async () => {
    const { fleet, freezing } = await open();
    const id = freezing.create({ cluster: 'c1' });
    fleet.migrate('c1/n1', { finalize: 'auto' });
    await fleet.waits(member, 'frozen');
    await fleet.pass(hourMs);
    expect([fleet.steps, fleet.server.isRunning('group/c1')]).toEqual([[], false]);
    freezing.lift(id);
    expect(await fleet.ends(member)).toBe('finalized');
  });

  test('a single migration that is frozen midway restarts its node, and is finalized only by an operator', async () => {
    const { fleet, freezing } = await open();
    fleet.migrate('c1/n1', { finalize: 'auto' });
    await fleet.after('c1/n1 stop');
    freezing.create();
    await fleet.waits(member, 'frozen');
    await fleet.pass(hourMs);
    expect([fleet.did('start'), fleet.did('finalize')]).toEqual([['c1/n1'], []]);
    await fleet.request(member, 'complete');
    expect(await fleet.ends(member)).toBe('finalized');
  });

  test('a frozen single migration keeps waiting while the store is down, even past the freeze’s end', async () => {
    const { fleet, freezing } = await open();
    freezing.create({ untilMs: fleet.world.nowMs + hourMs });
    fleet.migrate('c1/n1', { finalize: 'manual' });
    await fleet.waits(member, 'frozen');
    fleet.control.storeDownUntilMs = Infinity;
    await fleet.pass(2 * hourMs);
    expect(fleet.steps).toEqual([]);
    fleet.control.storeDownUntilMs = 0;
    await fleet.after('c1/n1 start');
  });

  test('a single migration that cannot check for freezes stops no node, unless an operator allows unknown-freezes [OPS-25]', async () => {
    const fleet = await openFleet();
    fleet.control.storeDownUntilMs = Infinity;
    fleet.migrate('c1/n1');
    const reason = await fleet.waits(member, 'host-unreachable');
    expect(reason).toContain('it cannot tell whether the cluster is frozen');
    await fleet.pass(hourMs);
    expect(fleet.steps).toEqual([]);
    await fleet.request(member, 'allow', { allow: ['unknown-freezes'] });
    await fleet.waits(member, 'soak');
    fleet.control.storeDownUntilMs = 0;
    await fleet.pass(minuteMs);
    expect(fleet.audited(member)).toContain('allow');
  });

  test('a single migration that cannot check for freezes does not finalize by itself, but can be rolled back [OPS-25]', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1', { finalize: 'auto' }), 'soak');
    fleet.control.storeDownUntilMs = Infinity;
    await fleet.pass(hourMs);
    expect(fleet.did('finalize')).toEqual([]);
    await fleet.request(member, 'rollback');
    await fleet.after('c1/n1 probe-back');
  });
});
