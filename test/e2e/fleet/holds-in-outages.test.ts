/** A pause or a stop gets through while workers, workflows or Temporal are down [OPS-20]. */
import { describe, expect, onTestFinished, test } from 'vitest';

import { openControlStore } from '../../../control/store/control-store.ts';
import { scheduleId } from '../../../core/ids.ts';
import { freezesFreshMs } from '../../../core/migration/freezes.ts';
import { TwoTeams } from '../../api/two-teams.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from '../../web/browser.ts';
import { linkTo } from '../support/cuttable-link.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

async function open(shape: Parameters<typeof FleetEnvironment.create>[0]) {
  const fleet = await FleetEnvironment.create(shape);
  onTestFinished(() => fleet.close());
  await fleet.run();
  /** Runs a command that is expected to end with another exit code than 0. */
  const failing = (...args: string[]): Promise<unknown> =>
    fleet.cli(...args).catch((error: unknown) => error);
  /** Runs the last command of a status, or of a notification. */
  const follow = (text: string): Promise<string> =>
    fleet.cli(...([...text.matchAll(/quorumshift ([^"\n]+)/g)].at(-1)?.[1] ?? '').split(' '));
  return { fleet, failing, follow };
}

describe.skipIf(missing('temporal'))('a hold', { timeout: timeLimits.journey }, () => {
  test.for(['the control worker', 'Temporal'])(
    'an emergency stop that is sent while %s is down keeps the fleet from stopping its next node',
    async (what) => {
      const { fleet, failing, follow } = await open({
        machines: 1,
        clusters: ['kv'],
        withPrograms: ['kv'],
      });
      const stopHook = await fleet.holdStop('kv');
      await fleet.cli(
        'fleet',
        'start',
        'prod',
        ...(await fleet.files({ finalize: 'per-cluster' })),
      );
      await stopHook.reached();
      const answerExpiresMs = Date.now() + freezesFreshMs;
      await (what === 'Temporal' ? fleet.killAll() : fleet.kill('control'));
      expect(await failing('fleet', 'stop', 'prod', '--reason', 'errors')).toMatchObject(
        what === 'Temporal'
          ? { code: 14, stderr: expect.stringContaining('Temporal does not answer') }
          : { code: 15, stderr: expect.stringMatching(/pause\s+--local\s+kv\/n2/) },
      );
      await stopHook.release();
      // No signal announces this hold, so the cluster trusts the store's last answer until it
      // expires.
      if (what === 'Temporal')
        await eventually('the end of that answer', async () => Date.now() > answerExpiresMs);
      await (what === 'Temporal' ? fleet.restartAll() : fleet.run(['control']));
      await fleet.until('prod', 'it is stopped', ({ stage }) => stage === 'stopped');
      await fleet.untilReplica(
        { cluster: 'kv', member: 'n2' },
        'it is paused',
        ({ waiting }) => waiting?.kind === 'paused',
      );
      const status = await fleet.cli('fleet', 'status', 'prod');
      expect(status.match(/stopped it: errors/g)).toHaveLength(1);
      expect((await fleet.storeOf('kv', 'n2').read())?.primary.uris.log).toBe(
        fleet.sources('kv')[1],
      );
      expect(await fleet.storeOf('kv', 'n3').read()).toBeNull();
      await follow(status);
      expect(await fleet.outcome('prod')).toBe('finalized');
    },
  );

  test('after a rollout is terminated, the agent restarts a stopped node by itself, unless its migration is paused [AVAIL-6]', async () => {
    const clusters = ['held', 'free'];
    const { fleet, follow } = await open({
      machines: 1,
      clusters,
      withOneLeft: clusters,
      withPrograms: clusters,
    });
    // The held member is interrupted first, so its rescue would be due first too.
    for (const cluster of clusters) {
      const stopHook = await fleet.holdStop(cluster);
      const replica = { probeEverySeconds: null, rescueAfterSeconds: 30 };
      await fleet.startCluster(cluster, { finalize: 'per-cluster', replica });
      await stopHook.reached();
      for (const id of [`cluster/${cluster}`, `replica/${cluster}/n2`])
        await fleet.workflow(id).terminate('test');
      await stopHook.cancelled();
      await stopHook.release();
      if (cluster === 'held')
        expect(await fleet.cli('pause', 'held/n2', '--reason', 'a new disk')).toContain('accepted');
    }
    const ended = async (cluster: string) => (await fleet.storeOf(cluster, 'n2').read())?.lastEnded;
    await eventually('the rescue of the other member', () => ended('free'));
    expect(await ended('held')).toBeNull();
    const interrupted = await fleet.cli('status', 'held/n2');
    expect(interrupted).toContain('paused it: a new disk');
    await follow(interrupted);
    await fleet.untilReplica(
      { cluster: 'held', member: 'n2' },
      'it is paused',
      ({ waiting }) => waiting?.kind === 'paused',
    );
    await follow(await fleet.cli('status', 'held/n2'));
    await fleet.untilCluster('held', 'it ends', ({ outcome }) => outcome === 'finalized');
  });

  test.for(['terminated', 'lost'])(
    'an emergency stop of a scheduled rollout that was then %s makes the schedule skip its next run [OPS-13]',
    async (cause) => {
      const { fleet, failing, follow } = await open({
        machines: 1,
        clusters: ['kv'],
        withOneLeft: ['kv'],
      });
      const files = await fleet.files({ finalize: 'per-cluster' });
      const create = () =>
        fleet.cli('schedule', 'create', 's', '--fleet', 'prod', '--cron', '0 4 29 feb *', ...files);
      await create();
      await fleet.changeViews('kv', { changePending: true });
      await fleet.cli('schedule', 'trigger', 's');
      await fleet.until('prod', 'it has begun', ({ counts }) => counts.moving === 1);
      await fleet.cli('fleet', 'stop', 'prod', '--reason', 'errors');
      await eventually('the stored stop', async () =>
        (await fleet.cli('audit', 'list')).includes('errors'),
      );
      if (cause === 'lost') {
        await fleet.killAll();
        await fleet.restartServer({ emptied: true });
        await fleet.run();
        // The store worker recreates the schedule if it has made its copy in time.
        await create().catch(() => fleet.cli('schedule', 'show', 's'));
      } else {
        await fleet.workflow('fleet/prod').terminate('test');
        await eventually('the end of the run', async () => {
          const { info } = await fleet.temporal.schedule.getHandle(scheduleId('s')).describe();
          return info.runningActions.length === 0;
        });
      }
      await fleet.changeViews('kv', { changePending: false });
      await fleet.cli('schedule', 'trigger', 's');
      await fleet.untilNotified(
        /was skipped, because .* is interrupted, and .* stopped it: errors/,
      );
      expect(await fleet.storeOf('kv', 'n2').read()).toBeNull();
      expect(await failing('orphans')).toMatchObject({ stdout: expect.stringContaining('errors') });
      await follow(await fleet.cli('fleet', 'status', 'prod'));
      await fleet.until('prod', 'it is stopped', ({ stage }) => stage === 'stopped');
      await follow(await fleet.cli('fleet', 'status', 'prod'));
      expect(await fleet.outcome('prod')).toBe('finalized');
    },
  );

  test('a pause of a member whose agent is unreachable is reported as unconfirmed, and later pauses the member’s retry [AVAIL-6]', async () => {
    const kv = ['kv'];
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: kv,
      withOneLeft: kv,
      withPrograms: kv,
    });
    onTestFinished(() => fleet.close());
    const link = await linkTo(fleet.address);
    await Promise.all([fleet.run(['control']), fleet.runVia('m1', link.address)]);
    const stopHook = await fleet.holdStop('kv');
    const replica = { probeEverySeconds: null, rescueAfterSeconds: 30 };
    await fleet.startCluster('kv', { finalize: 'per-cluster', replica });
    await stopHook.reached();
    link.cut();
    await expect(fleet.cli('pause', 'kv/n2', '--reason', 'a new disk')).rejects.toMatchObject({
      code: 15,
      stderr: expect.stringMatching(/pause\s+--local\s+kv\/n2/),
    });
    const record = () => fleet.storeOf('kv', 'n2').read();
    const rescued = await eventually('the rescue', async () => (await record())?.lastEnded);
    await stopHook.release();
    link.mend();
    const member = { cluster: 'kv', member: 'n2' };
    await fleet.untilReplica(member, 'its retry is paused', ({ input, waiting }) => {
      return input.migrationId !== rescued.id && waiting?.kind === 'paused';
    });
    expect((await record())?.migration?.results ?? []).toEqual([]);
    expect(await fleet.cli('cluster', 'status', 'kv')).toContain('a new disk');
    await fleet.cli('resume', 'kv/n2');
    await fleet.untilCluster('kv', 'it ends', ({ outcome }) => outcome === 'finalized');
  });

  test('a pause of a member that has not begun fails, and suggests pausing or freezing its cluster', async () => {
    const { fleet, failing } = await open({ machines: 1, clusters: ['kv'] });
    await fleet.startCluster('kv', { approval: 'per-cluster' });
    for (const where of [[], ['--local', '--config', fleet.path('m1.json')]])
      expect(await failing('pause', 'kv/n3', ...where)).toMatchObject({
        stderr: expect.stringMatching(/cluster\s+pause[^]*freeze\s+create/),
      });
  });

  test('a repeated resume continues a terminated rollout once, and a team’s pause during a Temporal outage takes effect afterwards [AUTH-2]', async () => {
    const teams = await TwoTeams.start();
    onTestFinished(() => teams.close());
    const { fleet } = teams;
    await teams.storeInventory();
    const operator = await teams.token('operate', null);
    await teams.call(operator, 'POST /v1/clusters', { cluster: 'orders', policy: teams.policy });
    await fleet.untilCluster('orders', 'approval', ({ waiting }) => waiting?.kind === 'approval');
    await fleet.workflow('cluster/orders').terminate('test');
    const resumes = [];
    for (const _ of [1, 2, 3])
      resumes.push(
        await teams.call(operator, 'POST /v1/clusters/orders/resume', { ifInterrupted: true }),
      );
    expect(resumes.map(({ status, body }) => [status, body['result']])).toMatchObject([
      [202, { fresh: true }],
      [202, { fresh: false }],
      [202, { fresh: false }],
    ]);

    await fleet.untilCluster('orders', 'approval', ({ waiting }) => waiting?.kind === 'approval');
    await fleet.killServer();
    const pause = async (team: string) =>
      teams.call(await teams.token('operate', { team }), 'POST /v1/clusters/orders/pause', {});
    expect(await pause('b')).toMatchObject({ status: 403 });
    expect(await pause('a')).toMatchObject({ body: { code: 'hold.kept' } });
    await fleet.restartServer();
    await fleet.untilCluster('orders', 'it is paused', ({ paused }) => paused);
  });

  test('the resume command in a failure’s notification does not lift a later pause [OPS-18]', async () => {
    const { fleet, failing, follow } = await open({
      machines: 1,
      clusters: ['kv'],
      withOneLeft: ['kv'],
      withPrograms: ['kv'],
    });
    await fleet.breakProbe('kv');
    await fleet.startCluster('kv', { undoFailedStart: false });
    await fleet.untilNotified(/failed: .*resume/);
    const notice = (await fleet.notices()).find((one) => /failed: .*resume/.test(one)) ?? '';
    await fleet.cli('pause', 'kv/n2', '--reason', 'repairing');
    await fleet.mend('kv');
    expect(await follow(notice)).toMatch(/still paused: .*repairing/);
    await fleet.cli('cluster', 'pause', 'kv');
    expect(await failing('cluster', 'resume', 'kv', '--lift', 'none')).toMatchObject({ code: 3 });
    expect((await fleet.migrations.status({ cluster: 'kv', member: 'n2' })).status?.paused).toBe(
      true,
    );
  });

  test('a team may pause a terminated rollout only if the rollout’s stored members belong to that team [AUTH-2]', async () => {
    const teams = await TwoTeams.start();
    onTestFinished(() => teams.close());
    await teams.storeInventory();
    const [a, admin] = [
      await teams.token('operate', { team: 'a' }),
      await teams.token('admin', null),
    ];
    await teams.call(admin, 'POST /v1/clusters', { cluster: 'orders', policy: teams.policy });
    await teams.fleet.untilCluster(
      'orders',
      'approval',
      ({ waiting }) => waiting?.kind === 'approval',
    );
    await teams.fleet.workflow('cluster/orders').terminate('test');
    const pause = (caller: typeof a) => teams.call(caller, 'POST /v1/clusters/orders/pause', {});
    expect(await pause(await teams.token('operate', { team: 'b' }))).toMatchObject({ status: 403 });
    expect(await pause(a)).toMatchObject({ status: 409, body: { code: 'hold.kept' } });
    const lines = await teams.store.audit.page({ action: 'cluster.pause', limit: 10 });
    expect(lines.at(-1)).toMatchObject({ role: 'operate', outcome: 'kept: hold.kept' });
    // The stored rollout now has a member that the inventory has moved to another cluster.
    const kept = await teams.store.runs.get({
      subject: 'cluster/orders',
      id: (await teams.fleet.clusters.status('orders')).rolloutId ?? '',
    });
    if (kept?.run?.kind !== 'cluster') throw new Error('the rollout is not stored');
    const members = kept.run.input.members.map((one) => ({ ...one, host: 'elsewhere' }));
    await teams.store.runs.put({
      ...kept,
      version: kept.version + 1,
      run: { ...kept.run, input: { ...kept.run.input, members } },
    });
    expect(await pause(a)).toMatchObject({ status: 403, body: { code: 'auth.cluster' } });
  });

  test.skipIf(missing('chromium'))('an outdated web page still offers pause and stop', async () => {
    const { fleet } = await open({ machines: 1, clusters: ['kv'], withOneLeft: ['kv'] });
    const browser = await TestBrowser.start();
    onTestFinished(() => browser.close());
    await fleet.run(['api']);
    const store = await openControlStore({ controlDir: fleet.controlDir });
    const { secret } = await store.tokens.create({
      name: 'ann',
      role: 'operate',
      createdBy: 'test',
      expiresAt: null,
    });
    await store.close();
    await fleet.cli('fleet', 'start', 'prod', ...(await fleet.files({ finalize: 'manual' })));
    const page = await browser.open(`${fleet.apiUrl}/#token=${secret}`);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await page.goto(`${fleet.apiUrl}/#/fleets/prod`);
    await page.getByRole('button', { name: 'Finalize', exact: true }).waitFor();

    fleet.signal('control', 'SIGSTOP');
    await page.getByText('Not updated for').waitFor();
    await page.getByText(/You see .* as of/).waitFor();
    expect(await page.locator('.actions > .buttons button:enabled').allTextContents()).toEqual([
      'Pause',
      'Emergency stop',
    ]);
    expect(await accessibilityProblems(page)).toEqual([]);
    await page.getByRole('button', { name: 'Emergency stop' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Reason').fill('errors');
    await dialog.getByRole('button', { name: 'Emergency stop' }).click();
    await page.getByText('queued: ann stopped it: errors').waitFor();
    await page.getByText('The stop of fleet prod is queued').waitFor();

    fleet.signal('control', 'SIGCONT');
    await page.getByText('Live', { exact: true }).waitFor();
    await page.getByRole('button', { name: 'Resume' }).waitFor();
    expect(await page.getByText('ann stopped it: errors').count()).toBe(1);
    expect(await page.locator('main').textContent()).not.toContain('(token ');
  });
});
