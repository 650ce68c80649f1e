import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ApiProcess } from '../api/api-process.ts';
import { FaultyProxy } from '../api/faulty-proxy.ts';
import { eventually, MigrationEnvironment } from '../e2e/support/migration-environment.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from './browser.ts';

/** As on the migration's own screen. */
const needsApproval = 'The node is down: needs approval';

describe.skipIf(missing('temporal') || missing('chromium'))('the web page', () => {
  let environment: MigrationEnvironment;
  let api: ApiProcess;
  let browser: TestBrowser;

  beforeAll(async () => {
    const temporal = await sharedTemporal();
    [api, browser, environment] = await Promise.all([
      ApiProcess.start(temporal),
      TestBrowser.start(),
      MigrationEnvironment.create(temporal),
    ]);
    const source = await environment.unpack('basic-1', 'a');
    await environment.start('agent');
    const target = environment.uri('sqlite', 'b');
    await environment.client.start(
      environment.input({ source, target, policy: { approval: 'manual' } }),
    );
  });

  afterAll(async () => {
    await browser.close();
    await api.close();
    await environment.close();
  });

  const signedIn = async () => browser.open(`${api.url}/#token=${await api.token('view')}`);
  const waiting = (page: Page) => {
    const { cluster, member } = environment.replica;
    const list = page.getByRole('region', { name: 'Waiting for you' });
    return list.getByRole('listitem').filter({ hasText: `${cluster}/${member}` });
  };

  test('asks for a token, refuses a wrong one, and keeps the right one only in its tab', async () => {
    const page = await browser.open(api.url);
    const field = page.getByLabel('API token');
    await field.fill('qs_nobody');
    await field.press('Enter');
    await page.getByText('The server does not know this token.').waitFor();
    expect(await accessibilityProblems(page)).toEqual([]);
    await field.fill(await api.token('view'));
    await field.press('Enter');
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await page.reload();
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    const other = await page.context().newPage();
    await other.goto(api.url);
    await other.getByLabel('API token').waitFor();
    // The browser itself tells of answers that were refused.
    const refused = 'Failed to load resource: the server responded with a status of 401';
    expect(browser.complaints.filter((text) => !text.startsWith(refused))).toEqual([]);
  });

  test('signs in through a URL and removes the token from it, and shows what waits for a person and why', async () => {
    const page = await signedIn();
    await waiting(page).getByText(needsApproval).waitFor();
    await waiting(page).getByText('the cutover needs approval of proof').waitFor();
    expect(page.url()).toBe(`${api.url}/#/`);
    expect(await accessibilityProblems(page)).toEqual([]);
  });

  test('shows a whole state on a phone', async () => {
    const viewport = { width: 390, height: 800 };
    const page = await browser.open(`${api.url}/#token=${await api.token('view')}`, { viewport });
    const list = page.getByRole('region', { name: 'Single replicas' });
    await list.getByText(needsApproval).first().waitFor();
    const hidden = `[...document.querySelectorAll('.mark')].map((mark) => mark.scrollWidth - mark.clientWidth)`;
    expect(new Set(await page.evaluate<number[]>(hidden))).toEqual(new Set([0]));
  });

  test('follows changes, and continues after the API was down', async () => {
    const page = await signedIn();
    await waiting(page).getByText(needsApproval).waitFor();
    await api.end('SIGKILL');
    await page.getByText('Connection lost, reconnecting').waitFor();
    expect(await waiting(page).count()).toBe(1);
    await api.run();
    await environment.client.pause(environment.replica);
    await waiting(page).getByText('The node is down: paused').waitFor();
    await page.getByText('Live', { exact: true }).waitFor();
    await environment.client.resume(environment.replica);
  });

  test('continues after responses that are not the API’s own', async () => {
    const proxy = await FaultyProxy.before(api.url);
    const page = await browser.open(`${proxy.url}/#token=${await api.token('view')}`);
    await waiting(page).getByText(needsApproval).waitFor();
    await proxy.outage(async () => void proxy.faults.push(404, 204, 200));
    await expect.poll(() => proxy.faults).toEqual([]);
    await environment.client.pause(environment.replica);
    await waiting(page).getByText('The node is down: paused').waitFor();
    await environment.client.resume(environment.replica);
  });

  test('shows a reason without its direction override, which JSON escapes [OPS-22]', async () => {
    const { client, replica } = environment;
    const page = await signedIn();
    await client.pause(replica, { reason: 'left\u202eright' });
    await waiting(page).getByRole('link').first().click();
    await page.getByText('left\ufffdright').first().waitFor();
    await page.context().close();
    const { text } = await api.call('GET', `/v1/migrations/${replica.cluster}/${replica.member}`);
    expect(text).toContain(String.raw`left\u202eright`);
    await client.resume(replica);
  });

  test('has one stream for a tab', async () => {
    const page = await signedIn();
    await page.getByText('Live', { exact: true }).waitFor();
    await eventually('one stream', async () => {
      const { text } = await api.call('GET', '/metrics');
      return /^quorumshift_api_streams 1$/m.test(text);
    });
    await page.context().close();
    await eventually('no stream', async () => {
      const { text } = await api.call('GET', '/metrics');
      return /^quorumshift_api_streams 0$/m.test(text);
    });
  });
});
