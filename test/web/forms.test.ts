/** The page's forms: what they accept, what they keep, and what they store. */
import { readFile, writeFile } from 'node:fs/promises';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';

import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { checkFleet } from '../../client/health/check-fleet.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { ApiProcess } from '../api/api-process.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems } from './browser.ts';
import { act, button, fill, FleetPage, shows } from './fleet-page.ts';

const main = (page: Page) => page.locator('main');

function problemOf(page: Page, label: string): Locator {
  return page
    .locator('.field', { has: page.getByLabel(label, { exact: true }) })
    .locator('.problem');
}

async function press(page: Page, ...names: string[]): Promise<void> {
  for (const name of names) await button(page, name).click();
}

const isSkipped = missing('temporal') || missing('chromium');

describe.skipIf(isSkipped)('the forms of the page', { timeout: timeLimits.journey }, () => {
  let site: FleetPage;

  const label = async (cluster: string, env: string): Promise<void> => {
    const file = site.fleet.path('inventory.yaml');
    const inventory: { clusters: Record<string, object> } = JSON.parse(
      await readFile(file, 'utf8'),
    );
    inventory.clusters[cluster] = { ...inventory.clusters[cluster], labels: { env } };
    await writeFile(file, JSON.stringify(inventory));
    await site.putInventory();
  };

  beforeAll(async () => {
    const clusters = ['kv', 'orders'];
    site = await FleetPage.start({
      machines: 3,
      clusters,
      withPrograms: clusters,
      sourceFamily: 'sqlite',
    });
    for (const cluster of clusters) await label(cluster, 'staging');
  });

  afterAll(() => site.close());

  test('a token in quotation marks is accepted, and a wrong one is reported', async () => {
    const page = await site.browser.open(`${site.fleet.apiUrl}/#token=qs_nobody`);
    await shows(page.getByRole('alert'), 'The server does not know this token.');
    await page.goto(`${site.fleet.apiUrl}/#token=qs_…`);
    await shows(page.getByRole('alert'), 'This is not a token');
    await page.getByLabel('API token').fill(`“${await site.token('view')}”`);
    await press(page, 'Sign in');
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
  });

  test('a proxy signs its user in, whose change is audited under that name', async () => {
    const proxy = createServer();
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => proxy.close().closeAllConnections());
    const origin = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const names = { userHeader: 'x-user', roleHeader: 'x-role' };
    const api = await ApiProcess.start(await sharedTemporal(), {
      proxy: { addresses: ['127.0.0.1'], origin, ...names },
    });
    onTestFinished(() => api.close());
    proxy.on('request', (asked, reply) => {
      const headers = { ...asked.headers, 'x-user': 'ada', 'x-role': 'operate' };
      const passed = request(
        `${api.url}${asked.url}`,
        { method: asked.method, headers },
        (answer) => answer.pipe(reply.writeHead(answer.statusCode ?? 502, answer.headers)),
      );
      asked.pipe(passed.on('error', () => reply.destroy()));
    });
    const page = await site.browser.open(`${origin}/#/freezes`);
    await shows(page.locator('.who'), 'ada operate');
    expect(await button(page, 'Sign out').count()).toBe(0);
    await fill(page, { Reason: 'sale' });
    await press(page, 'Freeze');
    await shows(page.getByLabel('Standing freezes'), /ada.* has frozen everything/);
    await page.getByRole('link', { name: 'Audit log' }).click();
    await shows(page.locator('.log'), /freeze.create[^]*ada/);
  });

  test('an error is shown at its field, whether the page or the server finds it', async () => {
    const page = await site.open('/start/cluster/nobody');
    await shows(problemOf(page, 'Cluster'), 'The inventory has no cluster "nobody"');
    expect(await button(page, 'Run the checks').isDisabled()).toBe(true);
    await page.getByRole('radio', { name: 'Schedule' }).check();
    await fill(page, {
      Soak: 'long',
      Throttle: '0',
      'Cron expression': '0 22',
      'Time zone': 'Mars',
    });
    await press(page, 'Run the checks');
    await shows(problemOf(page, 'Fleet name'), 'This is required');
    await shows(problemOf(page, 'Soak'), 'a time such as 30m');
    await shows(problemOf(page, 'Throttle'), 'at least 1 byte');
    await shows(problemOf(page, 'Cron expression'), /./);
    await shows(problemOf(page, 'Time zone'), 'Europe/Berlin');
    expect(await accessibilityProblems(page)).toEqual([]);

    await page.getByRole('radio', { name: 'Fleet Clusters' }).check();
    await fill(page, { 'Fleet name': 'prod', Soak: '1h', Throttle: 'none' });
    for (const [name, wrong, right] of [
      ['Waves', '1, 200%', '1, 100%'],
      ['Target URI', 'rocksdb://{nothing}', 'rocksdb://{path}-new'],
      ['Target URI', 'not a URI', 'rocksdb://{path}-new'],
    ] as const) {
      await fill(page, { [name]: wrong });
      await press(page, 'Run the checks');
      await shows(page.locator('.problem, [role=alert]'), /./);
      expect(await problemOf(page, name).count(), await main(page).innerText()).toBe(1);
      expect(await main(page).innerText()).not.toMatch(/--help|\/policy/);
      await fill(page, { [name]: right });
    }
  });

  test('a draft outlasts Back, Edit, a reload and a change of its kind', async () => {
    const page = await site.open('/start/cluster/kv');
    await fill(page, { Soak: '1h30m', Throttle: '50MiB/s' });
    await page.getByLabel('Approval').selectOption('none');
    await page.getByRole('radio', { name: 'Fleet Clusters' }).check();
    expect(await page.getByLabel('Approval').inputValue()).toBe('none');
    await page.getByRole('radio', { name: 'Replica' }).check();
    await press(page, 'Run the checks');
    await shows(main(page), /1 h 30 min[^]*50.0 MiB\/s/);
    await fill(page, { 'Reason (optional)': 'faster' });
    await page.goBack();
    await page.reload();
    expect(await page.getByLabel('Soak').first().inputValue()).toBe('1h30m');
    await press(page, 'Run the checks', 'Edit', 'Run the checks');
    expect(await page.getByLabel('Reason (optional)').inputValue()).toBe('faster');
  });

  test('a schedule stores its label, and loses a cluster that is relabelled', async () => {
    const page = await site.open('/start/schedule', { name: 'ann' });
    await fill(page, { 'Fleet name': 'staging', 'Schedule name': 'weekly', 'Time zone': 'UTC' });
    await page.getByLabel('Clusters with the label').selectOption('env=staging');
    await page.getByLabel('Follow the inventory').check();
    await press(page, 'Run the checks', 'Create the schedule');
    await shows(main(page), /env=staging\s+Clusters\s+kv, orders \(follows the inventory\)/);
    await label('orders', 'prod');
    await shows(main(page), /Clusters\s+kv \(follows the inventory\)/);
  });

  test('a failed request leaves the last answer and an open dialog in place', async () => {
    const page = await site.open('/schedules');
    await press(page, 'Pause');
    await fill(page, { 'Reason (optional)': 'typed' });
    await page.route('**/v1/schedules', (route) => route.abort());
    await shows(main(page), 'You see the schedules as of');
    await shows(page.locator('.connection'), 'Not updated for');
    expect(await page.getByLabel('Reason (optional)').inputValue()).toBe('typed');
    await page.unrouteAll();
    await shows(page.locator('.connection'), /^Updated/);

    await page.route('**/v1/freezes', (route) => route.abort());
    await page.reload();
    await shows(main(page), 'It is not known whether anything is frozen');
  });

  test('a freeze shows its times in its zone, and the next one inherits no date', async () => {
    const page = await site.open('/freezes');
    await page.getByLabel('Covers').selectOption('labels');
    await fill(page, { Labels: 'env=prod,env=staging', 'From (optional)': '2099-02-30' });
    await press(page, 'Freeze');
    await shows(problemOf(page, 'Labels'), 'each name once');
    await shows(problemOf(page, 'From (optional)'), 'is not a date');
    const year = new Date().getFullYear() + 1;
    const period = { 'From (optional)': `${year}-11-25 18:00`, 'Time zone': 'Asia/Tokyo' };
    await fill(page, { Labels: 'env=none', Reason: 'sale', ...period });
    await press(page, 'Freeze');
    await shows(problemOf(page, 'Labels'), 'No cluster of the stored inventory');
    await fill(page, { Labels: 'env=prod' });
    await press(page, 'Freeze');
    await shows(main(page), `${year}-11-25 18:00 Asia/Tokyo (${year}-11-25 09:00 UTC)`);
    await shows(page.locator('.callout.tone-done'), '18:00 Asia/Tokyo');
    await press(page, 'Lift', 'Lift it, and let the runs continue');
    await page.locator('.callout.tone-done').waitFor({ state: 'detached' });
    await fill(page, { Reason: 'incident' });
    await press(page, 'Freeze');
    await shows(page.getByLabel('Standing freezes'), 'has frozen everything without an end');
  });

  test('during a freeze, a plan says what a start would do, and a next run is marked', async () => {
    const page = await site.open('/start/replica/kv/n2');
    await press(page, 'Run the checks');
    await shows(main(page), /It cannot start during freeze \w+, although its checks pass/);
    await site.go(page, '/start/cluster/kv');
    await press(page, 'Run the checks');
    await shows(main(page), /It can start, but it then waits until freeze \w+ ends/);
    // The control worker would record the schedule's next run within five minutes.
    const store = await openControlStore({ controlDir: site.fleet.controlDir });
    const checker = { client: site.fleet.temporal, store, notifies: false, everyMs: 86_400_000 };
    try {
      await checkFleet(checker);
    } finally {
      await store.close();
    }
    await site.go(page, '/inventory');
    await shows(main(page), /weekly, in freeze \w+/);
    await site.go(page, '/freezes');
    await press(page, 'Lift', 'Lift it, and let the runs continue');
    await shows(main(page), 'There are no freezes.');
  });

  test.for([
    ['Compact', 'kv/n2', 'sqlite'],
    ['In place', 'orders/n2', 'rocksdb'],
  ] as const)(
    '"%s" is started from the form, and keeps the path',
    async ([change, name, family]) => {
      const [cluster = ''] = name.split('/');
      const page = await site.open(`/start/replica/${name}`);
      await page.getByRole('radio', { name: change }).check();
      await page.getByLabel('Approval').selectOption('none');
      await fill(page, { Soak: '0' });
      await press(page, 'Run the checks');
      await shows(main(page), 'Ready to start');
      await press(page, 'Start the migration');
      await shows(page.locator('.badge'), 'Finalize or roll back');
      await act(page, 'Finalize', { [`Type ${name} to confirm`]: name });
      await shows(page.locator('.badge'), 'Finalized');
      const expected = site.fleet.sources(cluster)[1]?.replace('sqlite', family);
      expect((await site.fleet.primaries(cluster))[1]).toBe(expected);
    },
  );

  test('the dialog of a frozen cluster says that its approval will wait', async () => {
    await site.cli('freeze', 'create', '--cluster', 'kv', '--reason', 'sale');
    await site.fleet.startCluster('kv', { approval: 'per-cluster' });
    const page = await site.open('/clusters/kv');
    await shows(page.locator('.badge'), 'Needs approval');
    await press(page, 'Approve cutovers');
    await shows(page.getByRole('dialog'), 'then waits, because the cluster is frozen');
  });

  test('the audit log is filtered by plain names and by time', async () => {
    const page = await site.open('/audit');
    const none = { Person: '', Action: '', Subject: '', From: '' };
    const found = async (filter: object, text: string | RegExp, absent: string): Promise<void> => {
      await fill(page, { ...none, ...filter });
      await press(page, 'Filter');
      await shows(page.locator('.log, .calm'), text);
      await expect.poll(() => page.locator('.log, .calm').innerText()).not.toContain(absent);
    };
    await found({ Person: 'ann' }, 'when: 0 22 * * sat (UTC); clusters: env=staging', 'freeze/');
    await found({ Subject: 'kv' }, 'replica/kv/n2', 'orders/n2');
    await found({ Subject: 'weekly' }, 'schedule.create', 'replica/');
    await found({ Action: 'freeze' }, /lifts this: .* has frozen everything.*incident/, 'schedule');
    await found({ From: '2099-01-01T00:00' }, 'There are no lines.', 'freeze');
    expect(await accessibilityProblems(page)).toEqual([]);
  });
});
