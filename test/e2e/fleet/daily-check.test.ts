import { execFileSync } from 'node:child_process';
import { open, readFile, rename, rm, writeFile } from 'node:fs/promises';

import { expect, onTestFinished, test, vi } from 'vitest';

import { openRuns } from '../../../cli/enroll/open-runs.ts';
import { ScheduleClient } from '../../../client/temporal/schedule-client.ts';
import { fleetHealth } from '../../../control/health/fleet-health.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { scheduleId } from '../../../core/ids.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { enforceSigning, signedCli } from '../signing/signing-fleet.ts';
import { eventually } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';

test.skipIf(missing('temporal'))(
  'the control worker and doctor report what would block a schedule, and each change is notified once [OPS-12]',
  { timeout: timeLimits.journey },
  async () => {
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a'],
      withOneLeft: ['a'],
    });
    onTestFinished(() => fleet.close());
    const config = JSON.parse(await readFile(fleet.path('control.json'), 'utf8')) as object;
    await writeFile(
      fleet.path('control.json'),
      JSON.stringify({ ...config, fleetCheckSeconds: 5 }),
    );
    const store = await openControlStore(fleet);
    onTestFinished(() => store.close());
    const inventory = fleet.path('inventory.yaml');
    await Promise.all([fleet.run(), fleet.cli('inventory', 'put', inventory)]);
    const policy = (await fleet.files({ finalize: 'per-cluster' })).slice(2);
    await fleet.cli(
      'schedule',
      'create',
      'leap',
      '--fleet',
      'f',
      '--cron',
      '0 4 29 feb *',
      ...policy,
    );
    const row = async () => (await fleetHealth(store))[0];
    await eventually('the first check', async () => {
      const seen = await row();
      return seen?.nextRun != null && seen.checkedMs !== null;
    });
    expect(await row()).toMatchObject({
      health: 'healthy',
      problems: [],
      usage: { diskHost: 'm1' },
    });

    await fleet.changeViews('a', { changePending: true });
    await fleet.untilNotified(/cluster a is not ready for the next run of leap/);
    const toldMs = Date.now();
    await eventually('another check', async () => ((await row())?.checkedMs ?? 0) > toldMs);
    const schedules = new ScheduleClient({ client: fleet.temporal });
    await schedules.trigger('leap');
    await fleet.until('f', 'it is rolled out', ({ counts }) => counts.moving === 1);
    await schedules.trigger('leap');
    await fleet.untilNotified(/schedule leap has skipped 1 run,/);
    const told = (await fleet.notices()).filter((text) => text.includes('not ready'));
    expect(told).toEqual([...new Set(told)]);
    await fleet.changeViews('a', { changePending: false });
    expect(await fleet.outcome('f')).toBe('finalized');
    await fleet.untilNotified(/cluster a passes its checks again/);
    expect(await fleet.cli('fleet', 'health', '--check')).toMatch(
      /a +healthy .* rocksdb .* succeeded/,
    );
    const freedBytes = (await fleet.client.status('f')).status?.effect?.freedBytes ?? 0;
    expect(await store.health.scheduledRuns('leap')).toMatchObject([
      { outcomes: [{ outcome: 'finalized', clusters: 1 }], freedBytes },
    ]);

    await writeFile(
      inventory,
      (await readFile(inventory, 'utf8')).replace('"n3":{', '"n3":{"raftId":"other",'),
    );
    await fleet.cli('inventory', 'put', inventory);
    await fleet.changeViews('a', { changePending: true });
    await expect(fleet.cli('doctor', '--stored')).rejects.toMatchObject({
      code: 8,
      stdout: expect.stringMatching(/problem schedule leap.*outdated.*problem cluster a/s),
    });
  },
);

test.skipIf(missing('temporal') || !isExhaustive)(
  'the health check ignores one slow answer, but reports a paused schedule, a slow clock, an untrusted key, an unenrolled server and a failed run [OPS-12]',
  { timeout: timeLimits.journey },
  async () => {
    const fleet = await FleetEnvironment.create({ machines: 1, clusters: ['a', 'b'] });
    onTestFinished(() => fleet.close());
    await enforceSigning(fleet);
    const cli = (line: string): Promise<string> => signedCli(fleet, ...line.split(' '));
    const check = (): Promise<string> => cli('fleet health --check');
    await fleet.run();
    await cli(`inventory put ${fleet.path('inventory.yaml')}`);
    await fleet.files({
      undoFailedStart: false,
      target: undefined,
      compact: true,
      replica: { deleteSource: true },
      finalize: 'per-cluster',
    });
    await cli(
      `schedule create s --fleet f --clusters b --every 365d --policy ${fleet.path('policy.yaml')}`,
    );

    // The adapter's first query reads a pipe that stays empty.
    const view = fleet.path('views', 'b', 'now', 'n2');
    await rename(view, `${view}.kept`);
    execFileSync('mkfifo', [view]);
    const checked = check();
    const pipe = await open(view, 'w');
    onTestFinished(() => pipe.close());
    await rename(`${view}.kept`, view);
    expect(await checked).toMatch(/^b +healthy .*Z$/m);
    expect(await fleet.notices()).toEqual([]);

    await cli('schedule pause s');
    const resume = /b: schedule s: It is paused.*"quorumshift (.*)"/.exec(await check())?.[1];
    await fleet.untilNotified(/schedule s: It is paused/);
    await cli(resume ?? '');

    const keys = fleet.path('m1-keys', 'trusted-keys');
    const trusted = await readFile(keys, 'utf8');
    await cli(`key create other --key-dir ${fleet.path('other')}`);
    await writeFile(keys, await readFile(fleet.path('other', 'trusted-keys')));
    await writeFile(
      fleet.path('slow-clock.cjs'),
      `const { now } = Date;
       Date = class extends Date {
         constructor(...given) { super(...(given.length > 0 ? given : [Date.now()])); }
         static now() { return now() - 90_000; }
       };`,
    );
    await fleet.kill('m1');
    vi.stubEnv('NODE_OPTIONS', `--require ${fleet.path('slow-clock.cjs')}`);
    await fleet.run(['m1']).finally(() => vi.unstubAllEnvs());
    const members = ['n1', 'n2', 'n3', 'x'].map((raftId) => ({
      raftId,
      name: `db-${raftId}`,
      voter: true,
    }));
    await fleet.changeViews('a', { members });
    const wrong = await check();
    expect(wrong).toMatch(/b: clock of m1: at least \d+ ms behind/);
    expect(wrong).toMatch(/b: n1: its agent does not trust the schedule’s key/);
    expect(wrong).toMatch(/a: the group has a member db-x .* enroll/);
    expect(wrong).not.toMatch(/paused|voters/);
    await writeFile(keys, trusted);
    await fleet.kill('m1');
    await fleet.run(['m1']);
    expect(await check()).not.toContain('b: ');

    await fleet.breakProbe('b');
    await cli('schedule trigger s');
    await fleet.until('f', 'it has failed', ({ counts }) => counts.failed === 1);
    await expect
      .poll(() => cli('fleet health'))
      .toMatch(/^cluster.*\nb .*failed, still open.*blocked/);
    await fleet.untilReplica(
      { cluster: 'b', member: 'n2' },
      'it is stuck',
      ({ waiting }) => waiting?.kind === 'failed',
    );
    await rename(view, `${view}.kept`);
    expect(await check()).toMatch(/^cluster.*\nb +unhealthy [^]*blocks the next run of s/);
    await rename(`${view}.kept`, view);
    await fleet.mend('b');
    await cli('fleet resume f');
    expect(await fleet.outcome('f')).toBe('finalized');
    expect(await check()).toMatch(/^b +healthy .*succeeded.*Z$/m);
    const store = await openControlStore(fleet);
    onTestFinished(() => store.close());
    const { freedBytes } = (await fleet.client.status('f')).status?.effect ?? {};
    expect(await store.health.scheduledRuns('s')).toMatchObject([{ freedBytes }]);
  },
);

test.skipIf(missing('temporal') || !isExhaustive)(
  'the health check still reports problems when a cluster’s rollout was abandoned, a workflow does not answer, or a schedule is unreadable [OPS-12]',
  { timeout: timeLimits.journey },
  async () => {
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a'],
      withOneLeft: ['a'],
    });
    onTestFinished(() => fleet.close());
    const cli = (line: string): Promise<string> => fleet.cli(...line.split(' '));
    const check = (): Promise<string> => cli('fleet health --check');
    await fleet.run();
    await cli(`inventory put ${fleet.path('inventory.yaml')}`);
    await fleet.files({ finalize: 'manual' });
    await cli(`schedule create s --fleet f --every 365d --policy ${fleet.path('policy.yaml')}`);
    await fleet.changeViews('a', { changePending: true });
    await cli('schedule trigger s');
    await fleet.until('f', 'a waits', ({ clusters }) => clusters[0]?.waiting?.kind === 'health');
    await fleet.clusters.abandon('a', 'the fleet has not asked for this');
    await fleet.until('f', 'it has failed', ({ counts }) => counts.failed === 1);
    await fleet.changeViews('a', { changePending: false });
    expect(await check()).toMatch(/failed, still open.*blocked[^]*"quorumshift fleet status f"/);
    await cli('fleet skip f a');
    await fleet.outcome('f');
    expect(await check()).not.toContain('blocked');

    await fleet.temporal.schedule
      .getHandle(scheduleId('s'))
      .update((before) => ({ ...before, action: { ...before.action, args: [{}] } }));
    const schedules = new ScheduleClient({ client: fleet.temporal });
    await eventually('it is unreadable', () =>
      schedules.definition('s').then(
        () => false,
        () => true,
      ),
    );
    expect(await schedules.list({ limit: 1 })).toHaveLength(1);
    await fleet.temporal.workflow.start('silent', { workflowId: 'cluster/a', taskQueue: 'none' });
    await fleet.changeViews('a', { changePending: true });
    expect(await check()).toMatch(/^a +unhealthy [^]*check is incomplete/m);
  },
);

test.skipIf(missing('temporal') || !isExhaustive)(
  'when a server is lost and rebuilt during a rollout, each new problem is notified once, and the health check fails [OPS-12]',
  { timeout: timeLimits.journey },
  async () => {
    const fleet = await FleetEnvironment.create({
      machines: 3,
      clusters: ['a'],
      withOneLeft: ['a'],
    });
    onTestFinished(() => fleet.close());
    const cli = (line: string): Promise<string> => fleet.cli(...line.split(' '));
    const voters = (...ids: string[]): Promise<unknown> =>
      fleet.changeViews('a', { members: ids.map((raftId) => ({ raftId, voter: true })) });
    await fleet.run();
    await fleet.cli(
      'fleet',
      'start',
      'f',
      ...(await fleet.files({ finalize: 'manual', replica: { probeEverySeconds: 15 } })),
    );
    await fleet.until('f', 'a has soaked', ({ waiting }) => waiting?.kind === 'finalize');
    const store = await openControlStore(fleet);
    onTestFinished(() => store.close());
    const run = { cluster: 'other', control: { client: fleet.temporal, store } };
    const all = ['m1', 'm2', 'm3'];
    await expect
      .poll(async () => Object.fromEntries(await openRuns(run)))
      .toEqual({ 'fleet/f': all, 'cluster/a': all, 'replica/a/n2': ['m2'] });
    await fleet.kill('m2');
    await voters('n1', 'n3');
    await fleet.untilNotified(/n2 has left the Raft configuration/);
    // The inventory is stored only now, so that no check precedes the rollout's notification.
    await cli(`inventory put ${fleet.path('inventory.yaml')}`);
    expect(await cli('fleet health --check')).toMatch(/^a +unhealthy[^]*n2 has left/m);

    await rm(fleet.path('state', 'm2'), { recursive: true });
    await voters('n1', 'n2', 'n3');
    await fleet.run(['m2']);
    await fleet.untilCluster('a', 'n2 is rebuilt', ({ attention }) =>
      /no record/.test(attention?.reason ?? ''),
    );
    await fleet.untilNotified(/no record/);
    expect(await cli('fleet health --check')).toContain('A run has failed');

    await fleet.kill('m3');
    await cli('fleet health --check');
    await fleet.untilNotified(/cluster a has a problem.*machine m3 does not answer/);
    expect((await fleet.notices()).filter((text) => / failed: /.test(text))).toEqual([
      expect.stringContaining('n2 has left'),
      expect.stringMatching(/n2 serves again.*no record/),
      expect.stringContaining('machine m3'),
    ]);
  },
);
