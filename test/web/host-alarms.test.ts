/** The disks of a live migration fail one after another, while an operator only watches. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, rename } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { makeHostPlace } from '../host/support/host-process.ts';
import { appendMessage, openReplica, WriteStream } from '../host/support/host-session.ts';
import { started } from '../host/support/hosts-of-a-test.ts';
import { leaveFree } from '../setup/full-disk.ts';
import { mayMount } from '../setup/may-mount.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { TestBrowser } from './browser.ts';

const replica = { cluster: 'kv', member: 'n1' };

test.skipIf(missing('temporal') || missing('chromium') || !mayMount())(
  'each alarm reaches the status, the page, the metrics and one notification [DUAL-8]',
  { timeout: timeLimits.journey },
  async () => {
    const fleet = await FleetEnvironment.create({ machines: 1, clusters: [] });
    onTestFinished(() => fleet.close());
    const [source, target] = [fleet.path('data/m1/a'), fleet.path('data/m1/b')];
    for (const disk of [source, target]) {
      await mkdir(disk);
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'quorumshift-test', disk]);
      onTestFinished(() => void execFileSync('umount', ['--lazy', disk]));
    }
    const place = await makeHostPlace({}, () => ({
      stateDir: fleet.path('state/m1'),
      adminSocket: fleet.path('no-host.sock'),
      metrics: { socket: fleet.path('metrics.sock') },
      replicas: [{ ...replica, uri: `local://${source}/n1`, create: true }],
    }));
    const [host, browser] = await Promise.all([
      started(place),
      TestBrowser.start(),
      fleet.run([...fleet.processes, 'api']),
    ]);
    onTestFinished(() => browser.close());
    const stream = new WriteStream(host.client, 'n1', (await openReplica(host.client, 'n1')).epoch);
    const overfill = async (disk: string, index: bigint) => {
      await leaveFree(disk, 0);
      // More than a family has set aside.
      const entry = { index, term: 1n, type: 2, payload: randomBytes(5 * 2 ** 20) };
      await stream.until(stream.send(appendMessage(index - 1n, [entry])));
    };
    const sides = `--source local://${source}/n1 --target sqlite://${target}/n1`;
    const policy =
      '--approval manual --finalize manual --soak 0 --probe-every 1 --validate-every 3';
    await fleet.cli(...`start kv/n1 --host m1 --standalone ${sides} ${policy}`.split(' '));
    const store = await openControlStore({ controlDir: fleet.controlDir });
    const { secret } = await store.tokens.create({
      name: 'page',
      role: 'view',
      createdBy: 'test',
      expiresAt: null,
    });
    await store.close();
    const page = await browser.open(`${fleet.apiUrl}/#token=${secret}`);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await page.goto(`${fleet.apiUrl}/#/replicas/kv/n1`);

    const expectAlarm = async (name: string) => {
      await fleet.untilNotified(new RegExp(`failed: the storage host .* ${name}: `));
      await expect.poll(() => fleet.cli('status', 'kv/n1')).toMatch(new RegExp(`ALARM +${name}: `));
      await page.getByRole('alert').filter({ hasText: name }).waitFor();
      const scrape = [
        '-s',
        '--noproxy',
        '*',
        '--unix-socket',
        fleet.path('metrics.sock'),
        'http://localhost/metrics',
      ];
      expect(execFileSync('curl', scrape).toString()).toContain(`alarm="${name}"} 1`);
    };
    const quietWait = (kind: string) =>
      fleet.untilReplica(
        replica,
        `${kind} without an alarm`,
        ({ waiting, findings }) =>
          waiting?.kind === kind && !findings.some(({ check }) => check.includes('alarm')),
      );
    const approve = (digest = '') => fleet.cli('approve', 'kv/n1', '--proof', digest);

    const { view } = await quietWait('approval');
    await overfill(target, 1n);
    await expectAlarm('mirror detached');
    execFileSync('mount', ['-o', 'remount,size=128m', target]);
    await approve(view?.proof?.digest);
    await approve((await quietWait('approval')).view?.proof?.digest);
    expect((await quietWait('finalize')).waiting?.reason).toContain('the source is kept');

    await rename(`${target}/n1`, `${target}/moved`);
    await expectAlarm('primary damaged');
    expect(await fleet.cli('status', 'kv/n1')).not.toContain('superseded');
    await rename(`${target}/moved`, `${target}/n1`);
    await quietWait('finalize');

    await overfill(source, 2n);
    await expectAlarm('rollback target lost');
    const { waiting } = await fleet.untilReplica(
      replica,
      'its wait',
      (one) => one.waiting?.kind === 'finalize',
    );
    expect(waiting?.reason).toMatch(/^the soak has ended; alarm: rollback target lost/);
    execFileSync('mount', ['-o', 'remount,size=128m', source]);
    await fleet.migrations.rollback(replica, 'the source’s disk is repaired');
    await fleet.untilReplica(replica, 'its end', ({ outcome }) => outcome === 'rolled-back');
    expect(await stream.end()).toBeNull();
    expect((await fleet.notices()).filter((one) => one.includes('soak has ended'))).toHaveLength(1);
    expect((await fleet.notices()).filter((one) => one.includes('storage host of'))).toHaveLength(
      3,
    );
  },
);
