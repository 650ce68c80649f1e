/** A member that a rollout has stopped comes back, whatever interrupts the rollout. */
import { describe, expect, test, vi } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet, Setting } from './scripted-fleet.ts';

const { LostRolloutWatch } = await import('../../../client/health/lost-rollouts.ts');
const { Resuming } = await import('../rollout/resuming.ts');

const ending = { finalize: 'per-cluster' } as const;
const windows = [
  { from: '00:00', to: '00:05' },
  { from: '01:00', to: '23:00' },
];

const interruptions = {
  'Temporal is lost': (fleet: ScriptedFleet) => fleet.server.loseAll(),
  'its cluster is terminated': (fleet: ScriptedFleet) => fleet.server.terminate('cluster/c1'),
};

async function withNodeDown(setting: Setting, scope: 'cluster' | 'fleet' = 'cluster') {
  const fleet = await openFleet({ ...ending, ...setting });
  const run = fleet.rollOut(scope);
  await fleet.after('c1/n1 stop');
  return { fleet, run, node: fleet.node('c1/n1') };
}

async function promises(fleet: ScriptedFleet, run: string): Promise<string[] | undefined> {
  const situation = await fleet.during(new Resuming(fleet.server, fleet.control).situation(run));
  return situation?.automatic.map(({ action }) => action);
}

describe.each(Object.entries(interruptions))('if %s, a stopped member [AVAIL-6]', (_, cut) => {
  test('the agent restarts the stopped node of an interrupted rollout after five minutes, and a resume migrates it again', async () => {
    const { fleet, run, node } = await withNodeDown({ onFailure: 'rollback-cluster' });
    cut(fleet);
    await fleet.pass(4.9 * minuteMs);
    expect(await promises(fleet, run)).toEqual(['rescue']);
    expect(node.isStopped).toBe(true);
    await fleet.pass(1.5 * minuteMs);
    expect(node.isStopped).toBe(false);
    expect(fleet.did('swap')).toEqual([]);
    await fleet.resume(run);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test.each(['rescue: false', 'a pause', 'an abandon', 'atWindowEnd: hold'] as const)(
    'the agent does not restart the stopped node of an interrupted rollout, given %s',
    async (why) => {
      const { fleet, run, node } = await withNodeDown({
        ...(why === 'rescue: false' && { rescue: false }),
        ...(why === 'atWindowEnd: hold' && { atWindowEnd: 'hold', windows }),
      });
      if (why === 'a pause') await fleet.request(run, 'pause');
      else if (why === 'an abandon') await fleet.request(run, 'abandon');
      else fleet.server.terminate(run);
      await fleet.pass(minuteMs);
      cut(fleet);
      expect(await promises(fleet, run)).toEqual([]);
      await fleet.pass(20 * minuteMs);
      expect(node.isStopped).toBe(true);
    },
  );
});

describe('a rescue [AVAIL-6]', () => {
  test('if a resume takes over while the agent is rolling a member back, that rollback does not count as a failure', async () => {
    const { fleet, run } = await withNodeDown({ onFailure: 'rollback-cluster' });
    fleet.server.terminate(run);
    await fleet.after('c1/n1 discard');
    fleet.server.loseAll();
    fleet.agents.hookMs = 20_000;
    await fleet.resume(run);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a member that is rolled back because the store is down is retried twice, and then needs an operator [AVAIL-7]', async () => {
    const { fleet, run, node } = await withNodeDown({});
    for (const stops of [1, 2, 3]) {
      await fleet.until(() => fleet.did('stop').length === stops);
      fleet.control.storeDownUntilMs = fleet.world.nowMs + 8 * minuteMs;
      await fleet.pass(6 * minuteMs);
      expect(node.isStopped).toBe(false);
    }
    expect(await fleet.waits(run, 'stopped')).toContain('did not permit the cutover');
    expect(fleet.did('stop')).toHaveLength(3);
  });
});

describe('a resumed fleet with a stopped member [AVAIL-5]', () => {
  test.each([
    ['its window has ended', { windows }, 'finalized'],
    ['its deadline has passed', { deadlineSeconds: 300 }, 'rolled-back'],
  ])('a resumed fleet restarts its stopped node although %s', async (_, setting, outcome) => {
    const { fleet, run, node } = await withNodeDown({ ...setting, rescue: false }, 'fleet');
    fleet.server.loseAll();
    await fleet.pass(10 * minuteMs);
    await fleet.resume(run);
    await fleet.pass(minuteMs);
    expect(node.isStopped).toBe(false);
    await fleet.pass(30 * minuteMs);
    expect(fleet.did('stop')).toEqual(['c1/n1']);
    expect(await fleet.ends(run)).toBe(outcome);
  });

  test('a resumed fleet restarts its stopped node without a free slot, and waits for a slot before it stops another [ROLL-6]', async () => {
    const limits = { concurrency: { clusters: 1 }, failureBudget: 1 };
    const waves = [{ clusters: '100%' }];
    const setting = { clusters: 2, shape: 'binary', rescue: false, waves, ...limits } as const;
    const { fleet, run, node } = await withNodeDown(setting, 'fleet');
    fleet.break('start c1/n1');
    fleet.node('c2/n2').downUntilMs = Infinity;
    await fleet.waits('cluster/c2', 'health');
    for (const workflowId of [run, 'cluster/c1', 'replica/c1/n1'])
      fleet.server.terminate(workflowId);
    fleet.repair();
    await fleet.resume(run);
    await fleet.waits('cluster/c1', 'slot');
    await fleet.pass(30 * minuteMs);
    expect([node.isStopped, fleet.did('stop')]).toEqual([false, ['c1/n1']]);
    fleet.node('c2/n2').downUntilMs = 0;
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test.each([
    ['resume', 'finalized'],
    ['rollback', 'rolled-back'],
  ] as const)(
    'a resume restarts a failed member’s node without a free slot, and the fleet then obeys a %s [ROLL-6]',
    async (last, outcome) => {
      const limits = { concurrency: { clusters: 1 }, failureBudget: 1, onFailure: 'hold' } as const;
      const setting = { clusters: 2, waves: [{ clusters: '100%' }], ...limits };
      const { fleet, run, node } = await withNodeDown(setting, 'fleet');
      fleet.break('start c1/n1');
      fleet.node('c2/n2').downUntilMs = Infinity;
      await fleet.waits('cluster/c2', 'health');
      fleet.repair();
      await fleet.pass(10 * minuteMs);
      expect(node.isStopped).toBe(true);
      await fleet.request(run, 'resume');
      await fleet.pass(minuteMs);
      expect(node.isStopped).toBe(false);
      await fleet.waits('cluster/c1', 'slot');
      await fleet.pass(30 * minuteMs);
      expect(fleet.did('stop')).toEqual(['c1/n1']);
      await fleet.request(run, last);
      fleet.node('c2/n2').downUntilMs = 0;
      expect(await fleet.ends(run)).toBe(outcome);
    },
  );
});

/** Starts `c2` with the fleet's id and input, as a token of the role `operate` may. */
function startSecondCluster(fleet: ScriptedFleet): void {
  void fleet.server.start({
    type: 'migrateCluster',
    workflowId: 'cluster/c2',
    args: [{ rollout: { kind: 'given', input: fleet.rollouts[1] }, coordinator: null }],
    memo: { rolloutId: 'r1' },
  });
}

describe('a restart grants no approval [OPS-16]', () => {
  test.each([
    ['while it waits for that approval', 'c1/n3 finalize'],
    ['in its first wave', 'c1/n1 probe'],
  ])('a resume does not approve a later wave’s cluster, started %s', async (_, step) => {
    const fleet = await openFleet({
      ...ending,
      shape: 'binary',
      clusters: 2,
      approval: 'per-wave',
      waves: [{ clusters: 1 }, { clusters: '100%' }],
      concurrency: { clusters: 1 },
    });
    const run = fleet.rollOut('fleet');
    await fleet.after(step);
    await fleet.pass(500);
    fleet.server.loseAll();
    startSecondCluster(fleet);
    await fleet.resume(run);
    await fleet.waits(run, 'wave-approval');
    await fleet.pass(30 * minuteMs);
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2', 'c1/n3']);
    await fleet.request(run, 'approve');
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a resumed fleet does not approve a manually started cluster that is in none of its waves', async () => {
    const setting = { shape: 'binary', clusters: 2, approval: 'per-wave' } as const;
    const { fleet, run } = await withNodeDown({ ...setting, waves: [{ clusters: 1 }] }, 'fleet');
    fleet.server.terminate(run);
    startSecondCluster(fleet);
    await fleet.resume(run);
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2', 'c1/n3']);
  });

  test('if the store has lost a rollout’s approval, the stopped member restarts on its source and waits for a new approval', async () => {
    const fleet = await openFleet({ ...ending, approval: 'per-cluster', rescue: false });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'approval');
    await fleet.request(run, 'approve');
    await fleet.after('c1/n1 stop');
    fleet.server.loseAll();
    await fleet.pass(minuteMs);
    fleet.control.empty();
    fleet.rollOut('cluster');
    await fleet.after('c1/n1 probe-back');
    await fleet.waits(run, 'approval');
    expect([fleet.node('c1/n1').isStopped, fleet.did('swap')]).toEqual([false, []]);
  });
});

test('a restarted rollout can retry a failed member whose report arrived before its record was read', async () => {
  const fleet = await openFleet({ ...ending, shape: 'binary', rescue: false });
  const reports: unknown[] = [];
  fleet.server.onSignal = (_, { name, given }) =>
    void (name === 'memberReport' && reports.push(given));
  const run = fleet.rollOut('cluster');
  await fleet.after('c1/n1 stop');
  fleet.server.loseAll();
  fleet.break('disk c1/n1');
  fleet.rollOut('cluster');
  await fleet.during(fleet.server.signal(run, { name: 'memberReport', given: reports[0] }));
  await fleet.waits(run, 'stopped');
  fleet.repair();
  await fleet.request(run, 'resume');
  expect(await fleet.ends(run)).toBe('finalized');
});

test('each interruption of a fleet is notified once, and an abandon is not [OPS-14]', async () => {
  const { fleet, run } = await withNodeDown({ shape: 'binary', finalize: 'manual' }, 'fleet');
  vi.spyOn(fleet.control.model, 'check').mockReturnValue();
  const { sources } = new Resuming(fleet.server, fleet.control);
  const watched = async (): Promise<string[]> => {
    const watch = new LostRolloutWatch();
    for (let round = 0; round < 3; round += 1)
      await fleet.during(watch.look(sources, fleet.control.store));
    return fleet.control.notifications.flatMap(({ kind, text }) => (kind === 'failed' ? text : []));
  };
  fleet.server.loseAll();
  const lost =
    'The rollout r1 of fleet prod is interrupted: c1/n1 is down; Temporal no longer has the workflow of fleet prod; c1/n1 is started automatically if nobody resumes, by default after five minutes. Run "quorumshift fleet resume prod --if-interrupted".';
  expect([await watched(), await watched()]).toEqual([[lost], [lost]]);
  await fleet.resume(run);
  await fleet.waits(run, 'finalize');
  expect(await watched()).toEqual([lost]);
  fleet.server.terminate(run);
  expect(await watched()).toEqual([lost, expect.stringContaining('was terminated')]);
  await fleet.resume(run);
  await fleet.waits(run, 'finalize');
  await fleet.request(run, 'abandon');
  await fleet.ends(run);
  expect(await watched()).toHaveLength(2);
});
