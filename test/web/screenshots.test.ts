/** Pictures of the page for the documentation: only `npm run screenshots` makes them. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { FleetEnvironment } from '../e2e/fleet/fleet-environment.ts';
import { missing } from '../setup/toolchain.ts';
import { TestBrowser } from './browser.ts';

const directory = process.env['QUORUMSHIFT_SCREENSHOTS'] ?? '';
const isWanted = directory !== '' && !missing('temporal') && !missing('chromium');

const looks = {
  light: { colorScheme: 'light', viewport: { width: 1100, height: 760 } },
  dark: { colorScheme: 'dark', viewport: { width: 1100, height: 760 } },
  phone: { colorScheme: 'light', viewport: { width: 390, height: 800 }, isMobile: true },
  'phone-dark': { colorScheme: 'dark', viewport: { width: 390, height: 800 }, isMobile: true },
} as const;

/** With what each shows once it is there. Some are in the documentation; look at the others. */
const pages = {
  overview: ['/', 'What to do'],
  fleet: ['/fleets/prod', 'What to do'],
  cluster: ['/clusters/orders', 'What to do'],
  replica: ['/replicas/orders/n2', 'finish'],
  schedules: ['/schedules', 'There are no schedules'],
  inventory: ['/inventory', 'No inventory is stored'],
  audit: ['/audit', 'approve'],
  unknown: ['/clusters/nobody', 'What to do'],
} as const;

test.runIf(isWanted)(
  'pictures in both colours and at the width of a phone',
  { timeout: 900_000 },
  async () => {
    await mkdir(directory, { recursive: true });
    const clusters = ['billing', 'orders', 'search', 'sessions'];
    const fleet = await FleetEnvironment.create({ machines: 3, clusters });
    const browser = await TestBrowser.start();
    try {
      await fleet.run([...fleet.processes, 'api']);
      await fleet.startCluster('orders', { approval: 'per-cluster' });
      const waves = [
        { name: 'canary', clusters: 1 },
        { name: 'rest', clusters: '100%' },
      ];
      const policy = { waves, approval: 'per-wave', finalize: 'manual' };
      const files = await fleet.files(policy);
      const of = ['--clusters', 'billing,search,sessions', '--id', 'prod-2026-11'];
      await fleet.cli('fleet', 'start', 'prod', ...files, ...of);
      await fleet.untilCluster('orders', 'it asks', ({ waiting }) => waiting?.kind === 'approval');
      await fleet.until('prod', 'it asks', ({ waiting }) => waiting?.kind === 'wave-approval');
      const store = await openControlStore({ controlDir: fleet.controlDir });
      const token = { name: 'ada', role: 'approve', createdBy: 'test', expiresAt: null } as const;
      const { secret } = await store.tokens.create(token);
      await store.close();
      for (const [look, options] of Object.entries(looks)) {
        const page = await browser.open(`${fleet.apiUrl}/#token=${secret}`, options);
        await page.getByText('Next wave needs approval').first().waitFor();
        const shoot = (name: string) =>
          page.screenshot({ path: join(directory, `${name}-${look}.png`) });
        for (const [name, [path, text]] of Object.entries(pages)) {
          await page.goto(`${fleet.apiUrl}/#${path}`);
          await page.getByText(text).first().waitFor();
          await shoot(name);
        }
        await page.goto(`${fleet.apiUrl}/#/clusters/orders`);
        await page.getByRole('button', { name: 'Roll back' }).click();
        await shoot('dialog');
        await page.goto(`${fleet.apiUrl}/#/`);
        await page.getByRole('button', { name: 'Sign out' }).click();
        await page.getByLabel('API token').waitFor();
        await shoot('sign-in');
      }
      // The browser itself tells of the cluster that is not there.
      const missingPage = 'Failed to load resource: the server responded with a status of 404';
      expect(browser.complaints.filter((text) => !text.startsWith(missingPage))).toEqual([]);
    } finally {
      await browser.close();
      await fleet.close();
    }
  },
);
