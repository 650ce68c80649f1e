/**
 * A real build of an earlier release migrates real nodes while a client writes, and is upgraded
 * meanwhile. The gate omits this file. Named alone, it tests the previous release; `--all` adds the
 * others.
 */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { controlTaskQueue, previousRelease, previousTaskQueue } from '../../../core/ids.ts';
import type { HttpControlPlane } from '../../../library/http.ts';
import { openRuns } from '../../../worker/control/handover/open-runs.ts';
import { releases } from '../../setup/earlier-release.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { storeless } from './fleet-environment.ts';
import { tried, UpgradedSite, waitsFor } from './upgraded-site.ts';
import { WritingCluster } from './writing-cluster.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';

/** The earlier release may have to be built first. */
const long = { timeout: timeLimits.longJourney };

const isMissing = missing('temporal') || missing('go');

describe.skipIf(isMissing).each(tried)('an upgrade from %s [OPS-24]', (release) => {
  const isPrevious = releases[release] === previousRelease;
  let site: UpgradedSite;
  let writing: WritingCluster;
  let overHttp: Promise<unknown> | undefined;

  beforeAll(async () => {
    const clusters = ['scheduled', 'later', 'last'];
    // The first release refuses a member that is at its target already.
    const withOneLeft = release === 'd4c7126' ? [] : clusters;
    site = await UpgradedSite.create(release, { machines: 1, clusters, withOneLeft });
    writing = await WritingCluster.start(site);
  }, long.timeout);

  afterAll(async () => {
    await writing.close();
    await site.fleet.close();
  });

  test('the earlier release starts a live rollout and pauses a fleet', long, async () => {
    const { fleet } = site;
    await writing.run();
    await fleet.run([...fleet.processes, ...(isPrevious ? ['api'] : [])]);
    await writing.startRollout();
    const yearly = ['--fleet', 'g', '--clusters', 'scheduled', '--cron', '0 3 1 1 *'];
    const files = await site.files({ finalize: 'manual' });
    await site.before('schedule', 'create', 'yearly', ...files, ...yearly);
    // The store that the downgrade restores has `g` as paused, so `yearly` would be skipped.
    const other = ['--fleet', 'h', ...yearly.slice(2)];
    if (isPrevious) await site.before('schedule', 'create', 'yearly-2', ...files, ...other);
    await site.before('schedule', 'trigger', 'yearly');
    await site.untilFleet('g', waitsFor('finalize'));
    await site.before('fleet', 'pause', 'g');
    await site.untilCluster('kv', waitsFor('approval'));
    await writing.expectWrites();
  });

  test.runIf(isPrevious)('the old HTTP client reads a status before the upgrade', async () => {
    const entry = pathToFileURL(join(site.earlier, '../../dist/library/http.js')).href;
    const earlier: { HttpControlPlane: typeof HttpControlPlane } = await import(entry);
    const created = await site.before('token', 'create', 'program', '--role', 'view', '-o', 'json');
    const { secret: token } = JSON.parse(created) as { secret: string };
    const { clusters } = new earlier.HttpControlPlane({ url: site.fleet.apiUrl, token });
    expect(await clusters.status('kv')).toMatchObject({ rolloutId: 'r-kv' });
    overHttp = clusters.result('kv').catch((error: unknown) => error);
  });

  test('upgraded workers take over all runs, although one is killed', long, async () => {
    await site.clusters.approve('kv');
    if (isPrevious) await site.upgrade(['api']);
    await site.handOver();
    await site.untilFleet('g', waitsFor('paused'));
    await writing.expectWrites();
  });

  test('a live rollout that spans the upgrade loses no write [ROLL-5]', long, async () => {
    // The previous release's agents and storage hosts cut over, and today's end their migrations.
    if (!isPrevious) await writing.upgrade();
    await site.untilCluster('kv', waitsFor('finalize'));
    if (isPrevious) await writing.upgrade();
    await site.clusters.finalize('kv');
    expect(await site.clusters.result('kv')).toMatchObject({ outcome: 'finalized' });
    await writing.expectMoved();
    await writing.close();
    if (isPrevious) expect(await overHttp).toMatchObject({ outcome: 'finalized' });
  });

  test('a fleet paused before the upgrade ends without a false alarm', long, async () => {
    if (!isPrevious) await site.upgrade(site.fleet.machines);
    await resumeAsAdvised(site.fleets, 'g');
    await site.fleets.finalize('g');
    expect(await site.fleets.result('g')).toMatchObject({ outcome: 'finalized' });
    const notices = (await site.fleet.notices()).join('\n');
    expect(notices).not.toMatch(/interrupted|terminated|is gone|was lost|missed|cannot continue/);
  });

  test('only the previous release’s CLI can start a run after an upgrade', long, async () => {
    const started = site.startBefore('later', { finalize: 'per-cluster' });
    if (isPrevious) {
      await started;
      expect(await site.clusters.result('later')).toMatchObject({ outcome: 'finalized' });
      return;
    }
    const refusal = await started.then(() => site.clusters.result('later')).catch(String);
    expect(refusal).toContain(`no command or client before ${previousRelease}`);
  });

  test.runIf(isPrevious)('doctor names an old worker, which gets no work', long, async () => {
    const { fleet } = site;
    // This worker runs without the store, because the earlier release refuses a converted store.
    await fleet.run([storeless]);
    const files = await fleet.files({ approval: 'per-cluster', finalize: 'per-cluster' });
    await site.now('cluster', 'start', 'last', ...files);
    await site.untilCluster('last', waitsFor('approval'));
    await expect(site.now('doctor')).rejects.toMatchObject({
      stdout: expect.stringMatching(`release of control workers[^]*\\(${previousRelease}\\)`),
    });
    await expect(site.now('downgrade')).rejects.toThrow(/workflows are open: cluster\/last/);
    await site.clusters.approve('last');
    await site.clusters.result('last');
    const { events } = await fleet.workflow('cluster/last').fetchHistory();
    const workers = events?.flatMap((one) => one.workflowTaskStartedEventAttributes ?? []);
    expect(workers?.filter(({ identity }) => identity?.includes(previousRelease))).toEqual([]);
  });

  test.runIf(isPrevious)('after a downgrade, runs and schedules work', long, async () => {
    const { fleet } = site;
    await Promise.all(['control', 'second'].map((name) => fleet.kill(name)));
    await Promise.all([storeless, 'api'].map((name) => fleet.kill(name)));
    expect(await site.now('downgrade')).toContain('runs yearly');
    expect(await openRuns(fleet.temporal, [controlTaskQueue])).toEqual([]);

    site.upgraded.clear();
    const names = await readdir(fleet.controlDir);
    const backup = names.find((name) => name.startsWith('before-conversion-'));
    if (backup !== undefined) {
      for (const name of names.filter((one) => one.startsWith('control.db')))
        await rm(join(fleet.controlDir, name));
      await site.before('restore', join(fleet.controlDir, backup), '--reason', 'going back');
    }
    await fleet.run(['control']);
    const policy = ['--approval', 'none', '--finalize', 'auto', '--soak', '0'];
    const source = fleet.target('last', 'n2');
    const [, host = ''] = site.placeOf('last', 'n2');
    const place = ['--host', host, '--source', source, '--target', `${source}er`];
    await site.before('start', 'last/n2', ...place, ...policy);
    await site.untilMigration('last/n2', ({ outcome }) => outcome === 'finalized');
    await site.before('schedule', 'trigger', 'yearly-2');
    await eventually('the schedule’s run has ended', async () => {
      const { taskQueue, status } =
        (await fleet
          .workflow('fleet/h')
          .describe()
          .catch(() => null)) ?? {};
      return taskQueue === previousTaskQueue && status?.name === 'COMPLETED';
    });
  });
});
