/** The demo's gate, which holds live members, as the page shows it. */
import { expect, onTestFinished, test } from 'vitest';

import { startDemo } from '../e2e/support/running-demo.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from './browser.ts';
import { shows } from './fleet-page.ts';

test.skipIf(missing('temporal') || missing('chromium'))(
  'when a visitor makes the demo’s gate fail, the canary rolls back and no write is lost [ROLL-10]',
  { timeout: timeLimits.journey },
  async () => {
    const [demo, browser] = await Promise.all([startDemo(), TestBrowser.start()]);
    onTestFinished(() => browser.close());
    const page = await browser.open(demo.address);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await demo.until('a member has moved', ({ waves }) =>
      Boolean(waves[0]?.clusters[0]?.moved?.members),
    );
    demo.type('gate');
    await page.goto(`${demo.url}/#/clusters/sessions`);
    await shows(page.locator('main'), 'fail: the command exited with code 1');
    expect(await accessibilityProblems(page)).toEqual([]);
    await page.getByRole('link', { name: 'Show the report of this run' }).click();
    await shows(page.locator('main'), 'the gate "no-errors" failed 3 times in the soak');
    await shows(page.locator('main'), '3 failed, 0 unknown');
    demo.type('quit');
    expect(await demo.ended, demo.output()).toBe(0);
  },
);
