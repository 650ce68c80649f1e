/** What the page shows only of replicas on a storage host. The demo has those. */
import { expect, onTestFinished, test } from 'vitest';

import { startDemo } from '../e2e/support/running-demo.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { TestBrowser } from './browser.ts';
import { button, fill, shows } from './fleet-page.ts';

test.skipIf(missing('temporal') || missing('chromium'))(
  'the page of a live member sends its approver to the cluster, gives no advice to drop its mirror, and reports a missing storage host',
  { timeout: timeLimits.journey },
  async () => {
    const [demo, browser] = await Promise.all([startDemo(), TestBrowser.start()]);
    onTestFinished(() => browser.close());
    const page = await browser.open(demo.address);
    const main = page.locator('main');
    const go = (path: string) => page.goto(`${demo.url}/#${path}`);
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await go('/start/cluster/sandbox');
    for (const name of ['Run the checks', 'Start the rollout']) await button(page, name).click();
    await page.locator('.page-head .badge', { hasText: 'Needs approval' }).waitFor();
    await page.locator('.members a').first().click();
    await shows(main, 'approve it for all members, on the page of cluster sandbox');

    await go('/start/cluster/sandbox');
    await fill(page, { 'Target URI': 'sqlite://{path}-other' });
    await button(page, 'Run the checks').click();
    await shows(main, /It cannot start, because rollout \S+ of this cluster is running/);
    expect(await main.innerText()).not.toContain('replica drop');

    await go('/machines');
    const card = page.locator('.panel', { has: page.getByRole('heading', { name: 'm3' }) });
    await shows(card, 'Agent ready');
    demo.type('host m3');
    await shows(card, /1 check failed[^]*Storage host answers: it is not running/);
    await shows(card, 'Agent ready');
  },
);
