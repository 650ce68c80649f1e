/**
 * Real builds of earlier releases leave runs open in every kind of wait, and today's control
 * workers take them over.
 */
import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { controlTaskQueue, parseReplica, previousRelease, scheduleId } from '../../../core/ids.ts';
import { releases } from '../../setup/earlier-release.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { tried, UpgradedSite, waitsFor } from './upgraded-site.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';

/** The earlier release may have to be built first. */
const long = { timeout: timeLimits.longJourney };

const machines = ['m1', 'm2'];
const alone = ['soaking', 'unapproved', 'paused', 'failed', 'undone', 'back', 'frozen'];
const withOneLeft = [...alone, 'single', 'wave1', 'wave2', 'scheduled'];

describe.skipIf(missing('temporal')).each(tried)('an upgrade from %s [OPS-24]', (release) => {
  const isPrevious = releases[release] === previousRelease;
  let site: UpgradedSite;
  let stops: { release(): Promise<void> }[];
  let upgradedMs: number;
  let freeze = '';

  beforeAll(async () => {
    site = await UpgradedSite.create(release, {
      machines: machines.length,
      clusters: [...withOneLeft, 'moving', 'locked'],
      // The first release refuses a member that is at its target already.
      withOneLeft: release === 'd4c7126' ? ['single'] : withOneLeft,
      withPrograms: ['moving', 'back'],
    });
  }, long.timeout);

  afterAll(() => site.fleet.close());

  /**
   * Sends an update directly, because the first releases have no `finalize` command, and the later
   * ones ask for confirmation.
   */
  const update = (workflowId: string, name: string, given: object = {}) =>
    site.fleet
      .workflow(workflowId)
      .executeUpdate(name, { args: [{ operationId: `${name}-1`, by: 'ann', ...given }] });

  test('the earlier release leaves runs open in every kind of wait', long, async () => {
    const { fleet } = site;
    await fleet.run();
    await Promise.all(['failed', 'single'].map((cluster) => fleet.breakProbe(cluster)));
    const waves = { waves: [{ clusters: 1 }, { clusters: '100%' }], approval: 'per-wave' };
    const inWaves = await site.files({ ...waves, finalize: 'per-cluster' });
    const yearly = ['--fleet', 'g', '--clusters', 'scheduled', '--cron', '0 3 1 1 *'];
    const single = (name: string, approval: string) => {
      const [cluster = '', member = ''] = name.split('/');
      const policy = ['--approval', approval, '--finalize', 'auto', '--soak', '0'];
      return site.before('start', name, ...site.placeOf(cluster, member), ...policy);
    };
    const asking = { approval: 'per-cluster', finalize: 'per-cluster' };
    await Promise.all([
      ...['paused', 'undone', 'back', 'failed'].map((cluster) => site.startBefore(cluster, {})),
      single('locked/n2', 'manual'),
      site.before(
        'schedule',
        'create',
        'yearly',
        ...(await site.files({ finalize: 'manual' })),
        ...yearly,
      ),
    ]);
    await Promise.all([
      site.startBefore('soaking', { soakSeconds: 3600 }),
      ...['unapproved', 'moving'].map((cluster) => site.startBefore(cluster, asking)),
      site.before('fleet', 'start', 'f', ...inWaves, '--clusters', 'wave1', 'wave2'),
      site.before('schedule', 'trigger', 'yearly'),
      single('single/n2', 'none'),
    ]);
    await site.untilMigration('locked/n2', waitsFor('approval'));
    await single('locked/n3', 'none');

    await site.untilCluster('paused', waitsFor('finalize'));
    await update('replica/paused/n2', 'pause', { reason: 'a repair' });
    await site.untilMigration('paused/n2', waitsFor('paused'));
    await site.before('cluster', 'pause', 'paused');
    if (site.has('0.6.0')) await site.before('cluster', 'finalize', 'paused', '--yes');
    else await update('cluster/paused', 'complete');
    await site.untilCluster('undone', waitsFor('finalize'));
    await site.migrations.rollback({ cluster: 'undone', member: 'n2' }, 'a doubt');
    await site.untilMigration('undone/n2', ({ outcome }) => outcome);
    await site.untilCluster('undone', waitsFor('stopped'));
    await site.untilFleet('f', waitsFor('wave-approval'));
    await site.fleets.stop('f', 'an incident');
    await site.untilFleet('g', waitsFor('finalize'));
    await site.untilCluster('soaking', waitsFor('soak'));
    await site.untilCluster('unapproved', waitsFor('approval'));
    await site.untilCluster('failed', waitsFor('stopped'));
    await site.untilMigration('single/n2', waitsFor('failed'));
    await site.untilMigration('locked/n3', waitsFor('lease'));
    if (site.has('0.15.0')) {
      // Each control worker's start would check every cluster of the stored inventory.
      const all: { clusters: Record<string, object> } = JSON.parse(
        await readFile(fleet.path('inventory.yaml'), 'utf8'),
      );
      const one = { ...all, clusters: { frozen: all.clusters['frozen'] } };
      await writeFile(fleet.path('frozen.yaml'), JSON.stringify(one));
      await site.before('inventory', 'put', fleet.path('frozen.yaml'));
      const given = ['--cluster', 'frozen', '--reason', 'a sale', '-o', 'json'];
      freeze = /"id": ?"([^"]+)"/.exec(await site.before('freeze', 'create', ...given))?.[1] ?? '';
      await site.startBefore('frozen', { finalize: 'per-cluster' });
      await site.untilCluster('frozen', waitsFor('frozen'));
    }

    // Two nodes are in the middle of their stop, one of them for a rollback.
    await site.untilCluster('back', waitsFor('finalize'));
    await site.untilCluster('moving', waitsFor('approval'));
    const back = await fleet.holdStop('back');
    await site.clusters.rollback('back', { member: null, reason: 'a doubt' });
    await back.reached();
    // The first releases stop a member before they ask, and the next one after the approval.
    const moving = await fleet.holdStop('moving');
    await site.clusters.approve('moving');
    await moving.reached();
    stops = [back, moving];
    // A retry would now succeed.
    await Promise.all(['failed', 'single'].map((cluster) => fleet.mend(cluster)));
  });

  test('upgraded workers take over all runs, although one is killed', long, async () => {
    const { fleet } = site;
    upgradedMs = Date.now();
    await site.handOver();
    for (const stop of stops) await stop.release();
    const { action } = await fleet.temporal.schedule.getHandle(scheduleId('yearly')).describe();
    expect(action.taskQueue).toBe(controlTaskQueue);
  });

  test.runIf(!isPrevious)(
    'agents of an old release restart their stopped nodes, and get no new step until they are upgraded',
    long,
    async () => {
      await site.untilMigration('back/n2', ({ outcome }) => outcome === 'rolled-back');
      await site.untilCluster('moving', ({ members }) =>
        members.some(({ stage }) => stage === 'soaking'),
      );
      await site.untilCluster('moving', ({ waiting }) => /upgrade/.test(JSON.stringify(waiting)));
      await site.upgrade(machines);
    },
  );

  test('runs that were in progress at the upgrade end by themselves', long, async () => {
    const resultOf = (cluster: string) =>
      site.clusters.result({ cluster, rolloutId: `r-${cluster}` });
    expect(await resultOf('moving')).toMatchObject({ outcome: 'finalized' });
    // The outcome is `partly` if the new workflow has checked the two members that were at their
    // targets.
    expect(['rolled-back', 'partly']).toContain((await resultOf('back')).outcome);
    await site.untilMigration('back/n2', ({ outcome }) => outcome === 'rolled-back');
    const sources = site.fleet.sources('back').map((uri) => `${uri}/log`);
    expect(await site.fleet.primaries('back')).toEqual(sources);
    expect(await site.fleet.lastIndexes('moving')).toEqual([10n, 10n, 10n]);
  });

  test('pauses, stops, failures and a soak’s start survive the upgrade', long, async () => {
    const { timeline } = await site.untilMigration('soaking/n2', waitsFor('soak'));
    expect(timeline?.at(-1)?.startedMs).toBeLessThan(upgradedMs);
    await site.untilCluster('unapproved', waitsFor('approval'));
    expect((await site.untilCluster('paused', waitsFor('paused'))).paused).toBe(true);
    await site.untilMigration('paused/n2', waitsFor('paused'));
    await site.untilCluster('failed', waitsFor('stopped'));
    for (const name of ['failed/n2', 'single/n2'])
      expect((await site.untilMigration(name, waitsFor('failed'))).results).toEqual([]);
    await site.untilCluster('undone', waitsFor('stopped'));
    await site.untilFleet('f', ({ stage }) => stage === 'stopped');
    await site.untilFleet('g', waitsFor('finalize'));
    await site.untilMigration('locked/n2', waitsFor('approval'));
    const { waiting, view } = await site.untilMigration('locked/n3', waitsFor('lease'));
    expect([waiting?.reason, view]).toEqual([expect.not.stringContaining('was lost'), null]);
    if (freeze !== '') await site.untilCluster('frozen', waitsFor('frozen'));
  });

  test('after the upgrade, every waiting run can be finalized [I14]', long, async () => {
    const { fleet, clusters, migrations, fleets } = site;
    await clusters.finalize('soaking');
    await clusters.approve('unapproved');
    await resumeAsAdvised(clusters, 'paused');
    await resumeAsAdvised(migrations, { cluster: 'paused', member: 'n2' });
    await clusters.resume('failed');
    // Without the API, the earlier release has stored no author, so the rollback is a failure.
    await clusters.resume('undone');
    await migrations.resume({ cluster: 'single', member: 'n2' });
    const { view } = await site.untilMigration('locked/n2', waitsFor('approval'));
    const proof = view?.proof ?? { digest: '', generation: 0 };
    await migrations.approve({ cluster: 'locked', member: 'n2' }, proof);
    await resumeAsAdvised(fleets, 'f');
    await site.untilFleet('f', waitsFor('wave-approval'));
    await fleets.approve('f');
    await fleets.finalize('g');
    if (freeze !== '') await site.now('freeze', 'lift', freeze);
    for (const cluster of ['failed', 'undone']) {
      await site.untilCluster(cluster, waitsFor('finalize'));
      await clusters.finalize(cluster);
    }

    const ended = alone.filter((one) => one !== 'back' && (one !== 'frozen' || freeze !== ''));
    for (const cluster of ended) {
      const { outcome } = await clusters.result({ cluster, rolloutId: `r-${cluster}` });
      expect([cluster, outcome]).toEqual([cluster, 'finalized']);
    }
    for (const name of ['single/n2', 'locked/n2', 'locked/n3'])
      expect(await migrations.result(parseReplica(name))).toMatchObject({ outcome: 'finalized' });
    for (const name of ['f', 'g'])
      expect(await fleets.result(name)).toMatchObject({ outcome: 'finalized' });
    for (const cluster of [...ended, 'single', 'wave1', 'wave2', 'scheduled']) {
      expect(await fleet.primaries(cluster)).toEqual(fleet.targets(cluster));
      expect(new Set(await fleet.lastIndexes(cluster))).toEqual(new Set([10n]));
    }
    const schedules = new ScheduleClient({ client: fleet.temporal });
    const { recent, next } = await schedules.describe('yearly');
    expect(next).not.toEqual([]);
    const run = { schedule: 'yearly', scheduledAt: recent[0]?.scheduledAt ?? '' };
    expect(await schedules.result(run)).toMatchObject({ outcome: 'finalized' });
    const notices = (await fleet.notices()).join('\n');
    expect(notices).not.toMatch(/interrupted|terminated|is gone|was lost|missed|cannot continue/);
  });
});
