/** Freezes on real processes, by command, through the API and on the page [OPS-21]. */
import { describe, expect, onTestFinished, test } from 'vitest';

import type { CreatedFreeze } from '../../../client/freezes/freezes.ts';
import { freezesFreshMs } from '../../../core/migration/freezes.ts';
import { TwoTeams } from '../../api/two-teams.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from '../../web/browser.ts';
import { eventually } from '../support/eventually.ts';
import { MigrationEnvironment } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const isFrozen = ({ waiting }: { readonly waiting: { readonly kind: string } | null }): boolean =>
  waiting?.kind === 'frozen';

async function open(shape: Omit<Parameters<typeof FleetEnvironment.create>[0], 'machines'>) {
  const fleet = await FleetEnvironment.create({ machines: 1, ...shape });
  onTestFinished(() => fleet.close());
  await fleet.run();
  await fleet.cli('inventory', 'put', fleet.path('inventory.yaml'));
  const freeze = async (...scope: string[]) => {
    const args = ['freeze', 'create', ...scope, '--reason', 'incident 4211', '-o', 'json'];
    const created: CreatedFreeze = JSON.parse(await fleet.cli(...args, '--no-wait'));
    const { id, createdMs } = created.freeze;
    return {
      ...created,
      lift: () => fleet.cli('freeze', 'lift', id),
      /** Waits out the time in which a workflow may still act on an earlier answer of the store. */
      untilKnown: () => eventually('its time', async () => Date.now() > createdMs + freezesFreshMs),
    };
  };
  return { fleet, freeze };
}

describe.skipIf(missing('temporal'))('a freeze', { timeout: timeLimits.longJourney }, () => {
  test('a freeze lets a member that is already stopped finish its restart, and then blocks the next member and the automatic finalize', async () => {
    const { fleet, freeze } = await open({ clusters: ['kv'], withPrograms: ['kv'] });
    const hasBegun = async (member: string) => (await fleet.storeOf('kv', member).read()) !== null;
    const stages = ({ members }: { members: readonly { stage: string }[] }) =>
      members.map(({ stage }) => stage).join(' ');
    /** Freezes while the member's node is being stopped. */
    async function freezeDuringStop(begin: () => Promise<unknown>, beforehand = async () => {}) {
      const hook = await fleet.holdStop('kv');
      await begin();
      await hook.reached();
      await beforehand();
      const made = await freeze('--all');
      await made.untilKnown();
      return { ...made, release: hook.release };
    }

    const first = await freezeDuringStop(
      () => fleet.startCluster('kv', { finalize: 'per-cluster' }),
      () => fleet.killAll(),
    );
    expect(first).toMatchObject({ down: null, warnings: [expect.stringContaining('Temporal')] });
    await first.release();
    await fleet.restartAll();
    expect(stages(await fleet.untilCluster('kv', 'frozen', isFrozen))).toMatch(/^\w+ soaking \w+$/);
    expect(await hasBegun('n3')).toBe(false);
    for (const words of ['cluster status kv', 'status kv/n2', 'freeze list'])
      expect(await fleet.cli(...words.split(' '))).toContain(first.freeze.id);

    const second = await freezeDuringStop(first.lift);
    expect(second).toMatchObject({ down: ['kv/n3'], warnings: [] });
    await second.release();
    await fleet.untilCluster('kv', 'n3 soaks', (one) => {
      return isFrozen(one) && stages(one).endsWith('soaking soaking');
    });
    expect(await fleet.leaderOf('kv')).toBe('n1');

    const third = await freezeDuringStop(second.lift);
    await third.release();
    await fleet.untilCluster('kv', 'all soak', (one) => {
      return isFrozen(one) && stages(one) === 'soaking soaking soaking';
    });
    expect(await fleet.primaries('kv')).toEqual([null, null, null]);
    await fleet.cli('cluster', 'finalize', 'kv', '--yes');
    await fleet.untilCluster('kv', 'it ends', ({ outcome }) => outcome === 'finalized');
    expect(await fleet.primaries('kv')).toEqual(fleet.targets('kv'));
  });

  test('lifting a freeze signals the rollout that waits for it', async () => {
    const { fleet, freeze } = await open({ clusters: ['kv'] });
    const { lift } = await freeze('--all');
    await fleet.startCluster('kv');
    await fleet.untilCluster('kv', 'frozen', isFrozen);
    await lift();
    await eventually('the signal', async () => {
      const { events } = await fleet.workflow('cluster/kv').fetchHistory();
      const names = events?.map((one) => one.workflowExecutionSignaledEventAttributes?.signalName);
      return names?.includes('freezeLifted');
    });
  });

  test('a freeze does not block an agent’s restart of a stranded node, a resume or a rollback [AVAIL-6]', async () => {
    const clusters = ['kv', 'back'];
    const { fleet, freeze } = await open({
      clusters,
      withOneLeft: clusters,
      withPrograms: clusters,
    });
    await fleet.startCluster('back');
    await fleet.untilCluster('back', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
    const hook = await fleet.holdStop('kv');
    await fleet.startCluster('kv', {
      replica: { probeEverySeconds: null, rescueAfterSeconds: 10 },
    });
    await hook.reached();
    for (const id of ['cluster/kv', 'replica/kv/n2']) await fleet.workflow(id).terminate('test');
    await freeze('--all');
    await hook.cancelled();
    await hook.release();
    await eventually('the rescue', async () => (await fleet.storeOf('kv', 'n2').read())?.lastEnded);
    await fleet.cli('cluster', 'resume', 'kv', '--if-interrupted');
    await fleet.untilCluster('kv', 'frozen', isFrozen);
    expect(await fleet.primaries('kv')).toEqual(fleet.sources('kv'));
    await fleet.cli('cluster', 'rollback', 'back', '--reason', 'errors');
    await fleet.untilCluster('back', 'it is back', ({ outcome }) => outcome !== null);
    expect(await fleet.primaries('back')).toEqual(fleet.sources('back'));
  });

  test('a frozen cluster delays the next wave, but the other clusters of its own wave still migrate', async () => {
    const clusters = ['a', 'b', 'c'];
    const { fleet, freeze } = await open({ clusters, withOneLeft: clusters });
    const { freeze: made, lift } = await freeze('--cluster', 'a');
    await freeze('--cluster', 'c', '--until', '2999-01-01');
    const files = await fleet.files({
      waves: [{ clusters: 2 }, { clusters: '100%' }],
      concurrency: { clusters: 1 },
      finalize: 'per-cluster',
    });
    expect(await fleet.cli('fleet', 'plan', 'prod', ...files)).toContain(made.id);
    await fleet.cli('fleet', 'start', 'prod', ...files);
    await fleet.until('prod', 'b is done', (one) => isFrozen(one) && one.counts.finalized === 1);
    expect(await fleet.primaries('b')).toEqual(fleet.targets('b'));
    expect(await fleet.storeOf('a', 'n2').read()).toBeNull();
    expect(await fleet.cli('fleet', 'status', 'prod')).toMatch(/until\s+2999-01-02\s+00:00/);
    await lift();
    await fleet.until('prod', 'a is done', (one) => isFrozen(one) && one.counts.finalized === 2);
    await fleet.cli('fleet', 'skip', 'prod', 'c');
    expect(await fleet.outcome('prod')).toBe('partly');
    expect(await fleet.storeOf('c', 'n2').read()).toBeNull();
  });

  test('a freeze refuses a new migration, blocks the running ones until it is lifted, and skips a scheduled run', async () => {
    const clusters = ['first', 'other'];
    const { fleet, freeze } = await open({ clusters, withOneLeft: clusters });
    const start = (cluster: string) =>
      fleet.cli(
        'start',
        `${cluster}/n2`,
        '--host',
        'm1',
        '--source',
        fleet.sources(cluster)[0] ?? '',
        '--target',
        fleet.target(cluster, 'n2'),
        '--finalize',
        'auto',
      );
    const replica = { cluster: 'first', member: 'n2' };
    const files = await fleet.files({ finalize: 'per-cluster' });
    await fleet.cli(
      'schedule',
      'create',
      's',
      '--fleet',
      'prod',
      '--cron',
      '0 4 29 feb *',
      ...files,
    );
    await fleet.changeViews('first', { changePending: true });
    await start('first');
    await fleet.untilReplica(replica, 'its group', ({ waiting }) => waiting?.kind === 'lease');

    const namespace = fleet.env['TEMPORAL_NAMESPACE'] ?? '';
    const live = await MigrationEnvironment.create({ address: fleet.address, namespace });
    onTestFinished(() => live.close());
    await live.start('agent');
    const host = await live.startHost();
    onTestFinished(() => host.end('SIGTERM'));
    const uris = { source: live.uri('local', 'a'), target: live.uri('rocksdb', 'b') };
    await live.client.start(live.input({ ...uris, policy: { approval: 'manual' } }));
    const { view } = await fleet.untilReplica(live.replica, 'its approval', ({ waiting }) => {
      return waiting?.kind === 'approval';
    });

    const made = await freeze('--all');
    await expect(start('other')).rejects.toMatchObject({
      stderr: expect.stringContaining(made.freeze.id),
    });
    await fleet.cli('schedule', 'trigger', 's');
    await fleet.untilNotified(/was skipped, because .* has frozen everything/);
    expect(await fleet.cli('schedule', 'show', 's')).toContain(`(in freeze ${made.freeze.id})`);
    await made.untilKnown();
    await fleet.changeViews('first', { changePending: false });
    await live.client.approve(live.replica, view?.proof ?? expect.unreachable());
    for (const one of [replica, live.replica]) await fleet.untilReplica(one, 'frozen', isFrozen);
    expect(await fleet.storeOf('first', 'n2').read()).toBeNull();
    expect((await live.store.read())?.primary.uris.log).toMatch(/^local:/);
    await made.lift();
    for (const one of [replica, live.replica])
      expect((await fleet.migrations.result(one)).outcome).toBe('finalized');
  });

  test('a team can freeze only its own clusters, even while Temporal is down, and another team cannot lift that freeze [AUTH-2]', async () => {
    const teams = await TwoTeams.start();
    onTestFinished(() => teams.close());
    const { fleet } = teams;
    await teams.storeInventory();
    const [a, b] = [teams.user('ann', 'a-operators'), teams.user('bob', 'b')];
    const [oncall, admin] = [teams.user('eve', 'oncall'), await teams.token('approve', null)];
    const create = (caller: typeof a, scope: object) =>
      teams.call(caller, 'POST /v1/freezes', { ...scope, reason: 'a sale' });
    const idOf = ({ body }: Awaited<ReturnType<typeof create>>) =>
      (body['result'] as CreatedFreeze).freeze.id;
    const lift = async (caller: typeof a, id: string) =>
      (await teams.call(caller, `DELETE /v1/freezes/${id}`)).status;

    await fleet.killServer();
    for (const scope of [{}, { cluster: 'billing' }, { labels: { team: 'b' } }])
      expect(await create(a, scope)).toMatchObject({ status: 403, body: { code: 'auth.freeze' } });
    expect(await create(oncall, { until: '2020-01-01' })).toMatchObject({ status: 400 });
    const [ofA, ofAll] = [
      idOf(await create(a, { cluster: 'shared' })),
      idOf(await create(oncall, {})),
    ];
    const metrics = await fetch(`${fleet.apiUrl}/metrics`, { headers: admin });
    expect(await metrics.text()).toContain(
      `quorumshift_freeze_standing{id="${ofA}",scope="cluster shared"} 1`,
    );
    expect([await lift(b, ofA), await lift(oncall, ofA), await lift(a, ofAll)]).toEqual([
      403, 403, 403,
    ]);
    expect(await lift(admin, ofAll)).toBe(202);
    await fleet.restartServer();

    // Only the agent knows that `billing` shares a process with `shared`.
    const policy = { ...teams.policy, approval: 'none' };
    await eventually('a start', async () => {
      const answer = await teams.call(admin, 'POST /v1/clusters', { cluster: 'billing', policy });
      return answer.status === 202;
    });
    await fleet.untilCluster('billing', 'frozen', isFrozen);
    expect(await lift(a, ofA)).toBe(202);
    await fleet.untilCluster('billing', 'it continues', (one) => !isFrozen(one));
    const lines = await teams.store.audit.page({ subject: `freeze/${ofA}`, limit: 10 });
    expect(lines.filter(({ outcome }) => outcome === 'done')).toMatchObject([
      { action: 'freeze.create', role: 'operate' },
      { action: 'freeze.lift', role: 'operate' },
    ]);
  });

  test.skipIf(missing('chromium'))('the web page creates, shows and lifts a freeze', async () => {
    const { fleet } = await open({ clusters: ['kv'], withOneLeft: ['kv'] });
    const browser = await TestBrowser.start();
    onTestFinished(() => browser.close());
    await fleet.run(['api']);
    const made = await fleet.cli('token', 'create', 'ann', '--role', 'operate', '-o', 'json');
    const { secret }: { secret: string } = JSON.parse(made);
    const page = await browser.open(`${fleet.apiUrl}/#token=${secret}`);
    await page.getByRole('link', { name: 'Freezes' }).click();
    await page.getByText('There are no freezes.').waitFor();
    await page.getByLabel('Reason').fill('<b>a sale</b>');
    await page.getByLabel('Until').fill('2020-01-01');
    await page.getByRole('button', { name: 'Freeze', exact: true }).click();
    await page.getByText('has passed').waitFor();
    await page.getByLabel('Until').fill('2999-01-01');
    await page.getByRole('button', { name: 'Freeze', exact: true }).click();
    await page.getByText('It is in effect.').waitFor();
    expect(await accessibilityProblems(page)).toEqual([]);

    await fleet.startCluster('kv');
    const banner = page.getByRole('complementary', { name: 'Standing freezes' });
    for (const [screen, text] of [
      ['', 'Overview'],
      ['clusters/kv', 'freeze lift'],
    ] as const) {
      await page.goto(`${fleet.apiUrl}/#/${screen}`);
      await page.locator('main').getByText(text).first().waitFor();
      await banner.getByText('<b>a sale</b>').waitFor();
    }
    await banner.getByRole('link').click();
    await page.getByRole('button', { name: 'Lift', exact: true }).click();
    await page.getByRole('button', { name: 'Lift it' }).click();
    await banner.waitFor({ state: 'detached' });
    await fleet.untilCluster('kv', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
  });
});
