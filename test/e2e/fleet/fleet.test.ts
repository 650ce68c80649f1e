import { readFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { openControlStore } from '../../../control/store/control-store.ts';
import { clusterWorkflowId, fleetWorkflowId } from '../../../core/ids.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';

/** The limit allows for a loaded machine. On an idle one, a test takes a minute. */
const long = { timeout: timeLimits.journey };

const minuteMs = 60_000;

/** The time that a loaded machine may need to end a rollout after its deadline. */
const slackMs = 60_000;

/** The first fleet has twenty clusters only with QUORUMSHIFT_LONG=1, as they take two minutes. */
const most = isLong ? 20 : 4;

function named(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`);
}

describe.skipIf(missing('temporal'))('the rollout of a fleet', () => {
  const first = named('a', most);
  const second = named('b', 2);
  const third = named('c', 3);
  const inTwoSteps = named('d', isLong ? 3 : 0);
  /**
   * These clusters test windows and deadlines in real time. test/e2e/time-skipping/fleets.test.ts
   * always tests them with skipped time.
   */
  const nightly = named('e', isLong ? 3 : 0);
  const again = named('f', 1);
  let environment: FleetEnvironment;
  /** The window that the fleet `night` waits for, while the other tests run. */
  let opensMs = 0;
  let deadlineMs = 0;

  beforeAll(async () => {
    const clusters = [...first, ...second, ...third, ...inTwoSteps, ...nightly, ...again];
    const withPrograms = inTwoSteps;
    const withOneLeft = [...first.slice(1), ...third, ...again];
    environment = await FleetEnvironment.create({
      machines: 3,
      clusters,
      withPrograms,
      withOneLeft,
    });
    await environment.run();
    if (isLong) await startNight();
  });

  /**
   * Starts the fleet rollout `night`, and returns once it waits for its window. Its second cluster
   * is unhealthy, and stays so.
   */
  async function startNight(): Promise<void> {
    const [, unwell = ''] = nightly;
    await environment.changeViews(unwell, { changePending: true });
    const nowMs = Date.now();
    // The window opens late enough for the test to see the rollout wait.
    opensMs = Math.ceil((nowMs + 30_000) / minuteMs) * minuteMs;
    const deadlineSeconds = Math.round((opensMs - nowMs) / 1000) + 75;
    const timeOf = (atMs: number) => new Date(atMs).toISOString().slice(11, 16);
    const files = await environment.files({
      windows: [{ from: timeOf(opensMs), to: timeOf(opensMs + 60 * minuteMs) }],
      waves: [{ clusters: '100%' }],
      concurrency: { clusters: 1 },
      finalize: 'per-cluster',
      deadlineSeconds,
    });
    const only = ['--clusters', ...nightly, '--id', 'r4'];
    await environment.cli('fleet', 'start', 'night', ...files, ...only);
    const { startedMs } = await environment.until('night', 'it waits', ({ waiting }) => {
      return waiting?.kind === 'window';
    });
    deadlineMs = startedMs + deadlineSeconds * 1000;
  }

  afterAll(async () => environment.close());

  test(
    'a failed canary stops the fleet, which continues after a repair and finishes although all processes are killed at once [ROLL-6] [OPS-1] [I13] [I18]',
    long,
    async () => {
      const { client } = environment;
      const [canary = '', last = ''] = [first[0], first.at(-1)];
      await environment.breakProbe(canary);
      const files = await environment.files({
        undoFailedStart: false,
        waves: [{ name: 'canary', clusters: 1 }, { clusters: '20%' }, { clusters: '100%' }],
        concurrency: { clusters: 3, perMachine: 3 },
        finalize: 'per-cluster',
      });
      const only = ['--clusters', ...first];
      const planned = await environment.cli('fleet', 'plan', 'prod', ...files, ...only);
      expect(planned).toContain('canary');
      await environment.cli('fleet', 'start', 'prod', ...files, ...only, '--id', 'r1');
      const stopped = await environment.until('prod', 'the budget stops it', ({ waiting }) => {
        return waiting?.kind === 'budget';
      });
      expect(stopped.counts).toMatchObject({ total: most, begun: 1, failed: 1, finalized: 0 });
      const text = await environment.cli('fleet', 'status', 'prod');
      expect(text).toContain(canary);
      expect(text).toContain(`budget: 1 of ${most} clusters failed`);

      await environment.mend(canary);
      // The pending change keeps the rollout from ending before the kill.
      await environment.changeViews(last, { changePending: true });
      await client.resume('prod');
      await environment.until('prod', 'two are done', ({ counts }) => counts.finalized >= 2);
      await environment.killAll();
      await environment.changeViews(last, { changePending: false });
      await environment.restartAll();
      expect(await environment.outcome('prod')).toBe('finalized');
      for (const cluster of first) {
        expect(await environment.primaries(cluster)).toEqual(environment.targets(cluster));
        expect(await environment.lastIndexes(cluster)).toEqual(
          environment.targets(cluster).map(() => 10n),
        );
      }
      const store = await openControlStore(environment);
      try {
        const ofFleet = { fleet: 'prod', rolloutId: 'r1', clusters: first };
        const results = await store.rollouts.results(ofFleet);
        expect(results.map(({ outcome }) => outcome)).toEqual(first.map(() => 'finalized'));
      } finally {
        await store.close();
      }
      // The store worker sends a notification some time after the workflow has stored it.
      const notices = await eventually('the end is told of', async () => {
        const text = await readFile(environment.path('notices'), 'utf8');
        return /has ended: finalized/.test(text) ? text : null;
      });
      expect(notices).toMatch(new RegExp(`The rollout of ${canary} has stopped`));
    },
  );

  test(
    'a second fleet rollout from the same inventory does not migrate the clusters that are at their target again [ROLL-2]',
    long,
    async () => {
      const { migrations } = environment;
      const [migrated = ''] = first;
      const files = await environment.files({ finalize: 'per-cluster' });
      const only = ['--clusters', migrated, ...again];
      const planned = await environment.cli('fleet', 'plan', 'again', ...files, ...only);
      expect(planned).toContain('ready:');
      await environment.cli('fleet', 'start', 'again', ...files, ...only);
      expect(await environment.outcome('again')).toBe('finalized');
      for (const cluster of [migrated, ...again]) {
        expect(await environment.primaries(cluster)).toEqual(environment.targets(cluster));
      }
      const moved = { cluster: migrated, member: 'n1' };
      expect((await migrations.status(moved)).migrationId).toBe('r1-s1');
    },
  );

  test(
    'a fleet that is terminated between two waves and started again keeps its soaking cluster, and a later rollback returns all clusters to their sources [ROLL-6] [OPS-6]',
    long,
    async () => {
      const { client, temporal } = environment;
      const files = await environment.files({
        waves: [{ clusters: 1 }, { clusters: '100%' }],
        approval: 'per-wave',
        finalize: 'manual',
      });
      const start = () =>
        environment.cli('fleet', 'start', 'two', ...files, '--clusters', ...second, '--id', 'r2');
      await start();
      const asks = await environment.until('two', 'the second wave waits', ({ waiting }) => {
        return waiting?.kind === 'wave-approval';
      });
      expect(asks.counts).toMatchObject({ begun: 1, soaking: 1 });
      await temporal.workflow.getHandle(fleetWorkflowId('two')).terminate('a drill');
      await start();
      await environment.until('two', 'the first wave is known again', ({ waiting, counts }) => {
        return waiting?.kind === 'wave-approval' && counts.soaking === 1;
      });
      // A paused canary counts as soaking again, but the request for approval stands.
      await client.pause('two');
      await environment.until('two', 'the canary is paused', ({ clusters }) => {
        return clusters[0]?.waiting?.kind === 'paused';
      });
      await client.approve('two');
      await client.resume('two');
      await environment.until('two', 'all soak', ({ waiting }) => waiting?.kind === 'finalize');
      for (const cluster of second) {
        const primaries = await Promise.all(
          ['n1', 'n2', 'n3'].map(async (member) => {
            return (await environment.storeOf(cluster, member).read())?.primary.uris.log;
          }),
        );
        expect(primaries).toEqual(environment.targets(cluster));
      }
      await client.rollback('two', 'a drill');
      expect(await environment.outcome('two')).toBe('rolled-back');
      for (const cluster of second) {
        expect(await environment.primaries(cluster)).toEqual(environment.sources(cluster));
      }
    },
  );

  test(
    'a fleet audits a repeated stop once, stays stopped until it is resumed, and leaves a skipped cluster untouched [OPS-3]',
    long,
    async () => {
      const { client } = environment;
      const [one = '', two = '', three = ''] = third;
      const files = await environment.files({
        waves: [{ clusters: '100%' }],
        concurrency: { clusters: 1 },
        approval: 'per-cluster',
        finalize: 'per-wave',
      });
      const asks = (cluster: string) =>
        environment.untilCluster(cluster, 'it asks', ({ waiting }) => waiting?.kind === 'approval');
      await environment.cli(
        'fleet',
        'start',
        'more',
        ...files,
        '--clusters',
        ...third,
        '--id',
        'r3',
      );
      await client.skip('more', three);
      await asks(one);
      const again = { operationId: 'stop-1' };
      await client.stop('more', 'a drill', again);
      await client.stop('more', 'a drill', again);
      const held = await environment.until('more', 'it holds', ({ clusters, stage }) => {
        return stage === 'stopped' && clusters.every(({ paused }) => paused === true);
      });
      expect(held.counts).toMatchObject({ moving: 1, skipped: 1 });
      await expect(client.skip('more', one)).rejects.toMatchObject({
        code: 'rollout.illegal-action',
      });
      await resumeAsAdvised(client, 'more');
      for (const cluster of [one, two]) {
        await asks(cluster);
        await environment.clusters.approve(cluster);
      }
      expect(await environment.outcome('more')).toBe('partly');
      expect((await client.result('more')).counts).toMatchObject({ finalized: 2, skipped: 1 });
      expect(await environment.primaries(three)).toEqual([null]);
      const store = await openControlStore(environment);
      try {
        const lines = await store.audit.page({ limit: 500, subject: fleetWorkflowId('more') });
        const actions = lines.map(({ action }) => action);
        expect(actions.filter((action) => action === 'stop')).toHaveLength(1);
        expect(actions).toContain('start');
      } finally {
        await store.close();
      }
    },
  );

  test.runIf(isLong)(
    'in a two-stage fleet rollout, every cluster finishes both stages, and only one cluster at a time upgrades its programs [ROLL-1] [ROLL-6]',
    long,
    async () => {
      const files = await environment.files({
        shape: 'staged',
        waves: [{ clusters: 1 }, { clusters: '100%' }],
        concurrency: { clusters: 1 },
        finalize: 'per-wave',
      });
      const only = ['--clusters', ...inTwoSteps];
      await environment.cli('fleet', 'start', 'steps', ...files, ...only, '--id', 'r4');
      expect(await environment.outcome('steps')).toBe('finalized');
      for (const cluster of inTwoSteps) {
        expect(await environment.primaries(cluster)).toEqual(environment.targets(cluster));
        expect(await environment.storeOf(cluster, 'n1').read()).toMatchObject({
          lastEnded: { id: 'r4-b1', result: 'finalized' },
        });
      }
      // Two clusters finalized their storage together, but upgrade their programs one after the
      // other.
      const moved: string[] = [];
      const store = await openControlStore(environment);
      try {
        for (const line of await store.audit.page({ limit: 1000 })) {
          const isMove = line.action === 'begin' && line.reason.includes('r4-b1');
          if (isMove || line.action === 'next-step') moved.push(line.subject);
        }
      } finally {
        await store.close();
      }
      const turns = moved.filter((subject, i) => subject !== moved[i - 1]);
      expect([...turns].toSorted()).toEqual(inTwoSteps.map(clusterWorkflowId).toSorted());
      expect(moved).toHaveLength(4 * inTwoSteps.length);
    },
  );

  test.runIf(isLong)(
    'a fleet begins when its window opens although processes were killed meanwhile, and at its deadline skips the clusters that have not begun [OPS-6]',
    long,
    async () => {
      const { client, temporal } = environment;
      const [moved = '', unwell = '', never = ''] = nightly;
      expect(await environment.outcome('night')).toBe('partly');
      // The deadline may come at any point of the first cluster's rollout.
      const { outcome, members } = await environment.clusters.result(moved);
      const { counts } = await client.result('night');
      const finalized = outcome === 'finalized' ? 1 : 0;
      expect(counts).toMatchObject({ finalized, failed: 0 });
      expect(counts.rolledBack).toBeLessThanOrEqual(outcome === 'rolled-back' ? 1 : 0);
      // The fleet skips the second cluster, which is unhealthy and untouched (ROLL-7).
      expect(counts.skipped).toBe(counts.begun - finalized - counts.rolledBack);
      expect(counts.begun).toBeLessThanOrEqual(finalized + 1);
      const { closedAt } = await client.status('night');
      const endedMs = Date.parse(closedAt ?? '');
      expect(endedMs).toBeGreaterThanOrEqual(deadlineMs);
      expect(endedMs).toBeLessThan(deadlineMs + slackMs);
      const cluster = (name: string) => temporal.workflow.getHandle(clusterWorkflowId(name));
      const { startTime } = await cluster(moved).describe();
      expect(startTime.getTime()).toBeGreaterThanOrEqual(opensMs);
      await expect(cluster(never).describe()).rejects.toThrow(/not found/);
      const primaries = await environment.primaries(moved);
      const targets = environment.targets(moved);
      const isMoved = primaries.map((primary, i) => primary === targets[i]);
      expect(isMoved).toEqual(Object.values(members).map((stage) => stage === 'finalized'));
      expect(await environment.primaries(unwell)).toEqual([null, null, null]);
    },
  );
});
