/** What the page shows and sends while things go wrong. The tests continue one rollout. */
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { KillableServer } from '../soak/killable-server.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems } from './browser.ts';
import { act, button, fill, FleetPage, shows } from './fleet-page.ts';

const main = (page: Page) => page.locator('main');
const badge = (page: Page) => page.locator('.page-head .badge');
const age = (page: Page) => page.locator('.connection');
const tile = (page: Page, cluster: string) => page.locator('.tile', { hasText: cluster });

const paused = /^The node is down: paused$/;

const isSkipped = missing('temporal') || missing('chromium');

describe.skipIf(isSkipped)('the page in an incident', { timeout: timeLimits.journey }, () => {
  let site: FleetPage;
  let server: KillableServer;

  beforeAll(async () => {
    server = await KillableServer.start(process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '');
    const clusters = ['kv', 'orders', 'users'];
    site = await FleetPage.start({ machines: 3, clusters, withOneLeft: clusters.slice(1), server });
  });

  afterAll(() => site.close());

  const startFleet = async (): Promise<void> => {
    const files = await site.fleet.files({
      approval: 'per-wave',
      finalize: 'manual',
      waves: [{ clusters: 1 }, { clusters: 2 }, { clusters: 3 }],
      replica: { probeEverySeconds: null, bytesPerSecond: 1 },
    });
    await site.fleet.cli('fleet', 'start', 'prod', ...files, '--id', 'r1');
  };

  test('the page of a cluster updates itself when its rollout starts, and links to its fleet', async () => {
    const page = await site.open('/clusters/kv');
    await shows(main(page), 'Cannot find a rollout');
    expect(await button(page, 'Pause').count()).toBe(0);
    await startFleet();
    await shows(badge(page), 'In progress');
    expect(await page.title()).toBe('Cluster kv · Quorumshift');
    await shows(
      page.locator('.members > li', { hasText: 'n1' }),
      site.fleet.sources('kv')[0] ?? '',
    );
    await page.getByRole('link', { name: 'Fleet prod' }).click();
    await page.getByRole('heading', { name: 'Fleet prod' }).waitFor();
  });

  test('after an emergency stop, every screen shows the member as paused by it', async () => {
    const { fleet } = site;
    await fleet.untilReplica(
      { cluster: 'kv', member: 'n2' },
      'it copies',
      (one) => one.phase === 'copy',
    );
    const page = await site.open('/fleets/prod', { name: 'ann' });
    await act(page, 'Emergency stop', { Reason: 'errors' });
    await shows(tile(page, 'kv'), /down: paused[^]*ann.* stopped fleet prod: errors/);
    await page.locator('.chips li[title*="paused, on"]', { hasText: 'n2' }).waitFor();
    await site.go(page, '/clusters/kv');
    await shows(page.locator('.members > li', { hasText: 'n2' }).locator('.mark'), paused);
    await site.go(page, '/');
    await shows(page.getByRole('region', { name: 'Clusters' }).locator('.mark'), paused);
    await site.go(page, '/replicas/kv/n2');
    await shows(badge(page), paused);

    await button(page, 'Resume fleet prod').click();
    await shows(page.getByRole('dialog').getByRole('heading'), /^Resume fleet prod$/);
    const watcher = await site.open('/fleets/prod');
    await shows(badge(watcher), 'Stopped');
    await watcher.evaluate(`window.seen = new Set(); new MutationObserver(() =>
      seen.add(document.querySelector('.badge').innerText)
    ).observe(document.body, { subtree: true, characterData: true, childList: true })`);
    await button(page, 'Resume fleet prod').click();
    await shows(tile(watcher, 'kv'), 'In progress');
    expect(await watcher.evaluate('[...seen].join()')).not.toContain('attention');
    await fleet.client.throttle('prod', null);
  });

  test('a cluster’s page lists its members in the order of their cutovers', async () => {
    await site.fleet.until('prod', 'it asks', ({ waiting }) => waiting?.kind === 'wave-approval');
    const page = await site.open('/clusters/kv');
    await shows(page.locator('.members a'), /^n2\nn3\nn1$/);
    await shows(page.locator('.members > li').first(), site.fleet.target('kv', 'n2'));
    await button(page, 'Roll back').click();
    await shows(page.getByRole('dialog'), /n1 on[^]*n2 on[^]*From\s+\S+-new\s+To\s+rocksdb\s/);
  });

  test('the plan page refuses to start a fleet rollout while another one is running', async () => {
    const page = await site.open('/start/fleet');
    await fill(page, { 'Fleet name': 'prod' });
    for (const name of ['kv', 'orders']) await page.getByLabel(name, { exact: true }).uncheck();
    await button(page, 'Run the checks').click();
    await shows(main(page), 'It cannot start, because rollout r1 of this fleet is running');
    expect(await button(page, 'Start the rollout').isDisabled()).toBe(true);
  });

  test('a finalize or an approval applies only to what its dialog showed, even if the fleet has moved on', async () => {
    const { fleet } = site;
    const [finalizing, approving] = [
      await site.open('/fleets/prod'),
      await site.open('/fleets/prod'),
    ];
    await button(finalizing, 'Finalize').click();
    await fill(finalizing, { 'Type prod to confirm': 'prod' });
    await button(approving, 'Approve next wave').click();
    await fleet.client.approve('prod');
    await fleet.until(
      'prod',
      'two soak',
      (one) => one.counts.soaking === 2 && one.waiting?.kind === 'wave-approval',
    );
    await shows(tile(finalizing, 'orders'), 'Finalize or roll back');

    await shows(finalizing.getByRole('dialog').locator('.chips'), /^kv$/);
    await shows(finalizing.getByRole('dialog'), 'quorumshift fleet finalize prod --only kv');
    await button(finalizing, 'Finalize').click();
    const { counts } = await fleet.until('prod', 'kv is final', (one) => one.counts.finalized > 0);
    expect(counts).toMatchObject({ finalized: 1, soaking: 1 });
    expect((await fleet.clusters.status('orders')).status?.stage).toBe('soaking');

    await button(approving, 'Approve next wave').click();
    await shows(approving.getByRole('dialog').getByRole('alert'), 'the next wave must be');
  });

  test('while Temporal hangs, the page warns of stale data, and still accepts a stop and a freeze', async () => {
    const [page, reloaded] = [await site.open('/fleets/prod'), await site.open('/fleets/prod')];
    await shows(age(page), 'Live');
    await button(page, 'Approve next wave').waitFor();
    process.kill(server.pid, 'SIGSTOP');
    onTestFinished(() => void process.kill(server.pid, 'SIGCONT'));
    await reloaded.reload();
    await button(reloaded, 'Emergency stop').click();
    await fill(reloaded, { Reason: 'Temporal hangs' });
    await shows(age(page), 'Not updated for');
    await shows(main(page), /You see this rollout as of [^]*Waves/);
    expect(await button(page, 'Approve next wave').isDisabled()).toBe(true);
    expect(await accessibilityProblems(page)).toEqual([]);
    await button(reloaded, 'Emergency stop').click();
    await shows(reloaded.locator('.actions > .callout'), /control store/);

    await site.go(reloaded, '/freezes');
    await fill(reloaded, { Reason: 'Temporal hangs' });
    await button(reloaded, 'Freeze').click();
    await shows(main(reloaded), 'It is not known which nodes are down now');
    await shows(page.getByLabel('Standing freezes'), 'Temporal hangs');

    process.kill(server.pid, 'SIGCONT');
    await shows(badge(page), 'Stopped');
    await shows(age(page), 'Live');
    for (const name of ['Lift', 'Lift it, and let the runs continue'])
      await button(reloaded, name).click();
    await act(page, 'Resume');
    await shows(badge(page), 'Next wave needs approval');
  });

  test('when one tab resumes a terminated fleet, another tab shows it as running and not as ended', async () => {
    const [one, other] = [await site.open('/fleets/prod'), await site.open('/fleets/prod')];
    await shows(age(other), 'Live');
    await other.evaluate(`window.seen = new Set(); new MutationObserver(() =>
      seen.add(document.querySelector('.connection').innerText)
    ).observe(document.body, { subtree: true, characterData: true, childList: true })`);
    await site.fleet.workflow('fleet/prod').terminate('test');
    await shows(badge(other), 'Interrupted');
    // The state of an interrupted run has the same id each time that it is read.
    await other.waitForResponse((response) => response.status() === 204);
    await act(one, 'Resume');
    await shows(badge(other), 'Next wave needs approval');
    expect(await other.evaluate('[...seen].join()')).not.toContain('Not updated');
    await site.go(other, '/');
    await shows(other.getByRole('region', { name: 'Fleets' }), 'prod');
    await shows(other.locator('.rows'), 'kv');
    expect(await other.locator('.rows').innerText()).not.toContain('prod');
  });

  test('when the control worker is down, the overview warns that no run can make progress', async () => {
    const page = await site.open('/');
    await shows(age(page), 'Live');
    await site.fleet.kill('control');
    await shows(main(page), 'No run can make progress');
    await shows(age(page), 'Not updated for');
    await site.fleet.run(['control']);
    await shows(age(page), 'Live');
  });

  test('without a reload, the machines page shows a hung agent and the audit page shows a new line', async () => {
    const page = await site.open('/machines');
    const card = page.locator('.panel', { has: page.getByRole('heading', { name: 'm2' }) });
    await shows(card, 'Agent ready');
    site.fleet.signal('m2', 'SIGSTOP');
    await shows(card, 'No answer for').finally(() => site.fleet.signal('m2', 'SIGCONT'));
    await shows(card, 'Agent ready');
    await site.go(page, '/audit');
    await shows(main(page), 'fleet.resume');
    await site.fleet.client.throttle('prod', 7 * 2 ** 20);
    await shows(main(page), '7.0 MiB/s');
  });

  test('a rollback on a member’s page also shows on the pages of its cluster and fleet', async () => {
    const page = await site.open('/replicas/orders/n2');
    await shows(main(page), /Soaking[^]*Roll back/);
    await act(page, 'Roll back', { Reason: 'too slow' });
    await shows(badge(page), /^Rolled back$/);
    await site.go(page, '/clusters/orders');
    const row = page.locator('.members > li', { hasText: 'n2' });
    await shows(row, /Rolled back[^]*too slow/);
    expect(await row.innerText()).not.toContain('it rolls back');
    // The cluster had no other member to migrate, so its rollout ends.
    const own = 'Partly migrated';
    await shows(badge(page), own);
    await site.go(page, '/fleets/prod');
    await shows(tile(page, 'orders').locator('.tile-head small'), own);
  });

  test('only an approver is offered the resume of an abandoned fleet', async () => {
    await site.fleet.client.abandon('prod', 'the wrong target');
    const page = await site.open('/fleets/prod', { role: 'operate' });
    await shows(main(page), 'does not allow Resume (role approve)');
    expect(await button(page, 'Resume').isDisabled()).toBe(true);
    const approver = await site.open('/fleets/prod', { role: 'approve' });
    await act(approver, 'Resume');
    await site.fleet.until('prod', 'it runs', ({ outcome }) => outcome === null);
  });
});
