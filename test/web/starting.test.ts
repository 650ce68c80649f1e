import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { runCli } from '../cli/run-cli.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { TestBrowser } from './browser.ts';

describe.skipIf(missing('temporal') || missing('chromium'))('from the web page', () => {
  let fleet: FleetEnvironment;
  let browser: TestBrowser;
  let secret: string;

  beforeAll(async () => {
    [fleet, browser] = await Promise.all([
      FleetEnvironment.create({ machines: 3, clusters: ['kv', 'orders', 'users'] }),
      TestBrowser.start(),
    ]);
    await fleet.run([...fleet.processes, 'api']);
    const store = await openControlStore({ controlDir: fleet.controlDir });
    const token = { name: 'ada', role: 'admin', createdBy: 'test', expiresAt: null } as const;
    ({ secret } = await store.tokens.create(token));
    await store.close();
    const env = { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: secret };
    const put = await runCli(['inventory', 'put', fleet.path('inventory.yaml')], { env });
    expect(put.code, put.stderr).toBe(0);
  });

  afterAll(async () => {
    await browser.close();
    await fleet.close();
  });

  const open = async (path: string): Promise<Page> => {
    const page = await browser.open(`${fleet.apiUrl}/#token=${secret}`);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await page.goto(`${fleet.apiUrl}/#${path}`);
    await page.getByLabel('Target URI').fill('rocksdb://{path}-moved');
    await page.getByLabel('Soak').first().fill('0s');
    return page;
  };

  /** Finds the last button of this name, because a dialog's button comes last. */
  const button = (page: Page, name: string) =>
    page.getByRole('button', { name, exact: true }).last();

  test('a single replica is migrated, after the approval of its proof', async () => {
    const page = await open('/start/replica/kv/n2');
    await page.getByLabel('Delete the source').check();
    for (const name of ['Run the checks', 'Start the migration', 'Approve cutover']) {
      await button(page, name).click();
    }
    await page.getByText(/^quorumshift approve kv\/n2 --proof [\da-f]{64}$/).waitFor();
    await button(page, 'Approve cutover').click();
    await page.getByText('Finalize or roll back', { exact: true }).waitFor();
    await button(page, 'Finalize').click();
    await page.getByText('The old storage is deleted.').waitFor();
    await page.getByLabel('Type kv/n2 to confirm').fill('kv/n2');
    await button(page, 'Finalize').click();
    await page.getByText('Finalized', { exact: true }).waitFor();
    expect((await fleet.primaries('kv'))[1]).toBe(`${fleet.sources('kv')[1]}-moved`);
  });

  test('a schedule shows what its runs will do, and is deleted', async () => {
    const page = await open('/start/schedule');
    await page.getByLabel('Fleet name').fill('weekend');
    await page.getByLabel('Schedule name').fill('weekly');
    await page.getByLabel('kv', { exact: true }).uncheck();
    for (const name of ['Run the checks', 'Create the schedule', 'Run now']) {
      await button(page, name).click();
    }
    await page.getByRole('dialog').getByText('rocksdb://{path}-moved').waitFor();
    for (const name of ['Close', 'Delete']) await button(page, name).click();
    await page.getByLabel('Type weekly to confirm').fill('weekly');
    await button(page, 'Delete').click();
    await page.getByText('There are no schedules.').waitFor();
  });

  test('a fleet rollout is started and abandoned, and its canary continues', async () => {
    const page = await open('/start/fleet');
    await page.getByLabel('Fleet name').fill('prod');
    await page.getByLabel('kv', { exact: true }).uncheck();
    for (const name of ['Run the checks', 'Start the rollout']) await button(page, name).click();
    // The whole first wave migrates before that.
    await page.getByText('Next wave needs approval').waitFor({ timeout: timeLimits.wait });
    expect(await button(page, 'Abandon').getAttribute('class')).toBe('danger');
    await button(page, 'Abandon').click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('orders', { exact: true }).waitFor();
    await dialog.getByLabel('Reason').fill('the wrong target');
    await button(page, 'Abandon').click();
    await page.getByText('Interrupted: abandoned', { exact: true }).waitFor();
    expect(await page.locator('.counts').innerText()).toContain('When it ended');
    await page.getByRole('link', { name: 'orders' }).click();
    await page.getByText('Finalize or roll back', { exact: true }).waitFor();
    expect(browser.complaints.join('\n')).toBe('');
  });
});
