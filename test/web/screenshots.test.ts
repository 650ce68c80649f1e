/** Pictures of every view, from the demo: only `npm run screenshots` makes them. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';

import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';

import { startDemo } from '../e2e/support/running-demo.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from './browser.ts';

const directory = process.env['QUORUMSHIFT_SCREENSHOTS'] ?? '';
const isWanted = directory !== '' && !missing('temporal') && !missing('chromium');

const wide = { width: 1200, height: 640 };
const narrow = { width: 390, height: 800 };

/** The last is the one that the page is used in. */
const looks = [
  ['phone-dark', 'dark', narrow],
  ['phone', 'light', narrow],
  ['dark', 'dark', wide],
  ['light', 'light', wide],
] as const;

class Camera {
  /** What axe finds in either colour scheme, and views that are wider than the window. */
  readonly problems: string[] = [];
  readonly #page: Page;

  constructor(page: Page) {
    this.#page = page;
  }

  /**
   * Takes pictures of the view in each color scheme and width.
   * @param text what the view shows once it is complete
   */
  async shoot(view: string, text: string | RegExp): Promise<void> {
    const page = this.#page;
    try {
      await page.getByText(text).first().waitFor();
    } catch (cause) {
      throw new Error(`${view} shows: ${await page.locator('body').innerText()}`, { cause });
    }
    const fullPage = (await page.getByRole('dialog').count()) === 0;
    for (const [look, colorScheme, viewport] of looks) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(fullPage ? viewport : { ...viewport, height: 800 });
      await page.evaluate('new Promise(requestAnimationFrame)');
      await page.screenshot({ path: join(directory, `${view}-${look}.png`), fullPage });
      const width = await page.evaluate<number>('document.documentElement.scrollWidth');
      if (width > viewport.width) this.problems.push(`${view}-${look} is ${width} pixels wide`);
      if (look !== 'phone-dark' && look !== 'light') continue;
      const found = await accessibilityProblems(page);
      this.problems.push(...found.map((problem) => `${view}-${look}: ${problem}`));
    }
  }
}

test.runIf(isWanted)(
  'pictures in both colour schemes and at the width of a phone',
  { timeout: timeLimits.journey },
  async () => {
    await mkdir(directory, { recursive: true });
    const [demo, browser] = await Promise.all([startDemo(), TestBrowser.start()]);
    onTestFinished(() => browser.close());
    const page = await browser.open(demo.address, { viewport: wide, timezoneId: 'Europe/Berlin' });
    const camera = new Camera(page);
    const go = (path: string) => page.goto(`${demo.url}/#${path}`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click();

    await page.getByRole('link', { name: /^prod/ }).waitFor();
    await go('/start/schedule');
    await page.getByLabel('Fleet name').fill('staging');
    await page.getByLabel('Clusters with the label').selectOption('env=staging');
    await page.getByLabel('Schedule name').fill('weekly');
    await camera.shoot('start-schedule', '1 cluster, in this order');
    await press('Run the checks');
    await camera.shoot('plan-schedule', 'Ready to start');
    await press('Create the schedule');
    await camera.shoot('schedules', 'Next runs');

    await go('/inventory');
    await press('sandbox');
    await page.getByRole('link', { name: 'Plan a rollout for sandbox' }).click();
    await camera.shoot('start', 'Backend family');
    await press('Run the checks');
    await camera.shoot('plan', 'Ready to start');
    await press('Edit');
    await page.getByRole('radio', { name: 'In place' }).check();
    await page.getByLabel('Backend family').selectOption('wal');
    await page.getByRole('radio', { name: 'Replica' }).check();
    await press('Run the checks');
    await camera.shoot('plan-refused', 'It cannot start');
    await press('Edit');
    await page.getByRole('radio', { name: 'New directory' }).check();
    await page.getByLabel('Backend family').selectOption('rocksdb');
    await page.getByLabel('Throttle').fill('256KiB');
    await press('Run the checks');
    await camera.shoot('plan-replica', 'Ready to start');
    await press('Start the migration');
    await page.getByRole('heading', { name: 'Replica sandbox/n1', level: 1 }).waitFor();

    await demo.said(/Next wave needs approval/);
    await go('/');
    await camera.shoot('overview', 'What to do: approve');
    await go('/replicas/sandbox/n1');
    await press('Approve cutover');
    await camera.shoot('approve-cutover', '--proof');
    await press('Approve cutover');
    await camera.shoot('replica', 'left in the soak');
    // docs/demo.md shows the steps and the latency.
    await page.locator('.toast').waitFor({ state: 'detached' });
    const clip = { x: 0, y: 0, width: wide.width, height: 800 };
    await page.screenshot({ path: join(directory, 'replica-light.png'), fullPage: true, clip });
    await go('/replicas/sessions/n2');
    await camera.shoot('member', 'Append latency');
    await go('/replicas/sandbox/n1');
    await page.emulateMedia({ colorScheme: 'dark' });
    const charts = page.locator('.panel', { hasText: 'Append latency' });
    await charts.scrollIntoViewIfNeeded();
    await charts.locator('.u-over').first().hover();
    // Each legend then has the sample under the pointer, which is older than the newest.
    const times = () => charts.locator('figcaption > small').allInnerTexts();
    const hovered = await times();
    await charts.screenshot({ path: join(directory, 'charts-dark.png') });
    await page.mouse.move(0, 0);
    await expect.poll(times).not.toContain(hovered[0]);
    expect(new Set(hovered).size).toBe(1);
    await go('/fleets/prod');
    await press('Finalize');
    await camera.shoot('finalize', 'This cannot be undone');
    await press('Close');
    await press('Approve next wave');
    await camera.shoot('approve', 'Wave early starts these clusters');
    await press('Approve next wave');
    await demo.until('a member of the second wave has moved', ({ waves }) =>
      Boolean(waves[1]?.clusters.every(({ moved }) => moved?.members)),
    );
    // The rollout then stays about where it is.
    const throttle = { path: { fleet: 'prod' }, body: { bytesPerSecond: 32 * 1024 } };
    await demo.api.steer('/v1/fleets/{fleet}/throttle', throttle);
    await camera.shoot('fleet', '32.0 KiB/s');
    await press('Throttle');
    await camera.shoot('throttle', 'The current limit');
    await press('Close');
    await go('/clusters/search');
    await camera.shoot('cluster', /% of/);
    await go('/inventory');
    await press('sessions');
    await camera.shoot('inventory', 'Size over time');
    await go('/audit');
    await press('Verify the whole log');
    await camera.shoot('audit', 'is intact');
    demo.type('agent m3');
    await go('/machines');
    await camera.shoot('machines', 'Agent unreachable');
    await go('/fleets/prod');
    await press('Abandon');
    await page.getByLabel('Reason').fill('the wrong target');
    await camera.shoot('abandon', 'Clusters that continue independently');
    await press('Abandon');
    await camera.shoot('fleet-abandoned', 'Abandoned');
    await go('/');
    await camera.shoot('overview-ended', 'Recently ended');
    await go('/clusters/nobody');
    await camera.shoot('unknown', 'What to do');
    await press('Sign out');
    await camera.shoot('sign-in', 'API token');

    // The browser itself reports the cluster that is not there.
    const missingPage = 'Failed to load resource: the server responded with a status of 404';
    const complaints = browser.complaints.filter((text) => !text.startsWith(missingPage));
    expect([...camera.problems, ...complaints]).toEqual([]);
  },
);
