import { readFile } from 'node:fs/promises';

import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import type { Role } from '../../core/roles.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from './browser.ts';
import { shows } from './fleet-page.ts';

describe.skipIf(missing('temporal') || missing('chromium'))(
  'a rollout, steered from the web page',
  () => {
    let fleet: FleetEnvironment;
    let browser: TestBrowser;

    beforeAll(async () => {
      [fleet, browser] = await Promise.all([
        FleetEnvironment.create({
          machines: 3,
          clusters: ['kv', 'users'],
          withPrograms: ['kv'],
        }),
        TestBrowser.start(),
      ]);
      await fleet.run([...fleet.processes, 'api']);
    });

    afterAll(async () => {
      await browser.close();
      await fleet.close();
    });

    const token = async (name: string, role: Role): Promise<string> => {
      const store = await openControlStore({ controlDir: fleet.controlDir });
      const made = await store.tokens.create({ name, role, createdBy: 'test', expiresAt: null });
      await store.close();
      return made.secret;
    };

    const open = async (path: string, role: Role): Promise<Page> => {
      const secret = await token(`${role}-${path.replaceAll('/', '-')}`, role);
      const page = await browser.open(`${fleet.apiUrl}/#token=${secret}`);
      await page.getByRole('heading', { name: 'Overview' }).waitFor();
      await page.goto(`${fleet.apiUrl}/#${path}`);
      return page;
    };

    const putInventory = async (): Promise<void> => {
      const response = await fetch(`${fleet.apiUrl}/v1/inventory`, {
        method: 'PUT',
        headers: {
          authorization: `Bearer ${await token('inventory', 'admin')}`,
          'content-type': 'application/json',
          'idempotency-key': 'inventory',
        },
        body: await readFile(fleet.path('inventory.yaml'), 'utf8'),
      });
      expect(response.status).toBe(202);
    };

    /** Presses a button of the page, fills its dialog, and sends it. */
    const act = async (
      page: Page,
      label: string,
      fields: Readonly<Record<string, string>> = {},
    ) => {
      await page.getByRole('button', { name: label, exact: true }).click();
      const dialog = page.getByRole('dialog');
      for (const [name, text] of Object.entries(fields)) await dialog.getByLabel(name).fill(text);
      await dialog.getByRole('button', { name: label, exact: true }).click();
      await dialog.waitFor({ state: 'detached' });
    };

    test('is continued from its member, resumed and, once its name is typed, finalized', async () => {
      await fleet.leaveAtCutover('kv');
      const page = await open('/replicas/kv/n2', 'approve');
      await shows(page.locator('.why'), 'run "quorumshift cluster resume kv --if-interrupted"');
      await act(page, 'Resume cluster kv');
      await shows(page.locator('.badge'), 'The node is down: paused');
      await page.getByRole('link', { name: 'Cluster kv' }).click();
      await shows(page.locator('.badge'), 'The node is down: paused');
      await act(page, 'Resume');
      await fleet.untilCluster('kv', 'it soaks', ({ waiting }) => waiting?.kind === 'finalize');
      const finalize = page.getByRole('button', { name: 'Finalize', exact: true });
      await page.getByText('Finalize or roll back').waitFor();

      await finalize.click();
      const dialog = page.getByRole('dialog');
      await dialog.getByText('This cannot be undone.').waitFor();
      await dialog.getByText('quorumshift cluster finalize kv').waitFor();
      const send = dialog.getByRole('button', { name: 'Finalize' });
      await dialog.getByLabel('Type kv to confirm').fill('k');
      expect(await send.isDisabled()).toBe(true);
      expect(await accessibilityProblems(page)).toEqual([]);
      await dialog.getByLabel('Type kv to confirm').fill('kv');
      await send.click();

      await fleet.untilCluster('kv', 'it is final', ({ outcome }) => outcome === 'finalized');
      await page.getByRole('listitem').filter({ hasText: 'n3' }).getByText('Finalized').waitFor();
      expect(await fleet.primaries('kv')).toEqual(fleet.targets('kv'));
      expect(browser.complaints.join('\n')).toBe('');
    });

    test('shows the journal and the proofs of a replica, as its machine has them', async () => {
      const page = await open('/replicas/kv/n1', 'view');
      await page.getByText('Rollback is possible until here').waitFor();
      await page.getByRole('listitem').filter({ hasText: 'Migration ended' }).first().waitFor();
      await page
        .getByRole('button', { name: /\.json$/ })
        .first()
        .click();
      await page.getByText('"digest"').first().waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
    });

    test('leaves its lines in the audit log, which the page verifies', async () => {
      const page = await open('/audit', 'view');
      await page.getByText('cluster.complete').first().waitFor();
      await page.getByRole('button', { name: 'Verify the whole log' }).click();
      await page.getByText(/The chain of \d+ lines is intact/).waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
    });

    test('has an inventory, and the page says how the machines differ from it', async () => {
      await putInventory();
      const page = await open('/inventory', 'operate');
      await page.getByRole('button', { name: 'Compare with the machines' }).click();
      await page.getByText('3 replicas contradict the inventory.').waitFor();
      await page.getByRole('button', { name: 'users', exact: true }).click();
      await page.getByRole('link', { name: 'Plan a rollout for users' }).waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
    });

    test('is planned, refused for a failed check, corrected and started; its throttle stays', async () => {
      const page = await open('/start/cluster/users', 'approve');
      const button = (name: string) => page.getByRole('button', { name, exact: true });
      await page.getByLabel('Target URI').fill('sqlite:///outside/{member}');
      await page.getByLabel('Soak').first().fill('0s');
      await page.getByLabel('Throttle').fill('1536KiB');
      expect(await accessibilityProblems(page)).toEqual([]);
      await button('Run the checks').click();
      await page.getByText('It cannot start').waitFor();
      await page.getByText('Paths allowed').first().waitFor();
      expect(await button('Start the rollout').isDisabled()).toBe(true);
      expect(await accessibilityProblems(page)).toEqual([]);
      await button('Edit').click();
      await page.getByLabel('Target URI').fill('sqlite://{path}-new');
      await button('Run the checks').click();
      await button('Start the rollout').click();
      await page.getByRole('heading', { name: 'Cluster users' }).waitFor();

      await act(page, 'Throttle');
      const status = await fleet.untilCluster('users', 'it asks', ({ waiting }) => {
        return waiting?.kind === 'approval';
      });
      expect(status.bytesPerSecond).toBe(1536 * 1024);
      expect(status.rollout.members[0]?.target?.log).toMatch(/^sqlite:.*-new$/);
      await button('Throttle').waitFor();
      await page.getByRole('link', { name: 'Overview' }).first().click();
      await page.getByText('0 of 3 members migrated to sqlite').waitFor();
      await page
        .getByRole('link', { name: /^users/ })
        .first()
        .click();
      await act(page, 'Pause');
      await act(page, 'Resume');
      await button('Approve cutovers').click();
      const asked = page.getByRole('dialog');
      await shows(asked, /n3 on [^]*sqlite:.*-new[^]*per-cluster/);
      await asked.getByRole('button', { name: 'Approve cutovers' }).click();
      await fleet.untilCluster('users', 'it soaks', ({ stage }) => stage === 'soaking');
      await page.getByRole('link', { name: 'Machines' }).click();
      await page
        .getByRole('link', { name: /^users\/n/ })
        .first()
        .waitFor();
      expect(await accessibilityProblems(page)).toEqual([]);
    });

    test('is rolled back with its reason in the audit log, and a user without the role is told why not', async () => {
      const viewer = await open('/clusters/users', 'view');
      await viewer.getByText('Your role is view, which does not allow').waitFor();
      const button = viewer.getByRole('button', { name: 'Roll back', exact: true });
      await button.waitFor();
      expect(await button.isDisabled()).toBe(true);

      const page = await open('/clusters/users', 'admin');
      await page.getByText('Finalize or roll back').waitFor();
      await act(page, 'Roll back', { Reason: `the disk isn't <b>faster</b>` });
      await fleet.untilCluster('users', 'it is back', ({ outcome }) => outcome === 'rolled-back');
      expect(await fleet.primaries('users')).toEqual(fleet.sources('users'));
      const log = await fleet.cli('audit', 'list', '--subject', 'cluster/users', '-o', 'jsonl');
      expect(log).toContain(`the disk isn't <b>faster</b>`);
    });
  },
);
