/** The API and its page with a fleet as large as they come, while it changes. */
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { serverSentEvents } from '../../client/http/server-sent-events.ts';
import { ApiProcess } from '../api/api-process.ts';
import { isLong } from '../setup/long.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from './browser.ts';
import { StandInFleet } from './stand-in-fleet.ts';

const clusters = isLong ? 1_000 : 60;
const membersOfEach = isLong ? 10 : 1;

/** Rows in the page, whatever the lists hold: those in view, and some around them. */
const mostRows = 45;

/** Of an update that says that one rollout has ended and another one has begun. */
const mostBytes = 1_500;

describe.skipIf(missing('temporal') || missing('chromium'))('many clusters', () => {
  const names = Array.from({ length: clusters }, (_, i) => `c${i}`);
  let fleet: StandInFleet;
  let api: ApiProcess;
  let browser: TestBrowser;

  beforeAll(async () => {
    [fleet, browser] = await Promise.all([StandInFleet.start(), TestBrowser.start()]);
    // The oldest of all replicas, and the only one that no cluster's rollout has.
    await fleet.addReplicas(['alone/n1']);
    const members = Array.from({ length: membersOfEach }, (_, m) => `n${m}`);
    await fleet.addReplicas(names.flatMap((name) => members.map((m) => `${name}/${m}`)));
    await fleet.addClusters(names, 'moving');
    api = await ApiProcess.start(fleet.server);
  }, timeLimits.longJourney);

  afterAll(async () => {
    await browser.close();
    await api.close();
    await fleet.close();
  });

  const open = async (): Promise<Page> => {
    const page = await browser.open(`${api.url}/#token=${await api.token('view')}`);
    await page.getByRole('heading', { name: `Clusters ${clusters}` }).waitFor();
    return page;
  };

  test('a change is sent as what has changed, and not as everything again', async () => {
    // Then the server lists them all.
    await (await open()).close();
    const response = await api.open('GET', '/v1/overview/events?patches=true');
    const events = serverSentEvents(response.body ?? new ReadableStream());
    const next = async () => {
      for (;;) {
        const { value, done } = await events.next();
        if (done === true) throw new Error('the stream has ended');
        if (value.type !== null) return value;
      }
    };
    const whole = await next();
    expect(whole.type).toBe('state');
    expect(whole.data.length).toBeGreaterThan(100 * clusters);
    await fleet.replaceCluster('c7', 'soaking');
    for (let isSeen = false; !isSeen;) {
      const { type, data } = await next();
      expect(type).toBe('patch');
      expect(data.length).toBeLessThan(mostBytes);
      isSeen = data.includes('soaking');
    }
    await events.return(undefined);
  });

  test('the page lists all, has only those in view, and follows each', async () => {
    const page = await open();
    const list = page.getByRole('region', { name: 'Clusters' });
    await list.focus();
    await list.press('End');
    const oldest = list.locator(`li[aria-posinset="${clusters}"]`);
    await oldest.getByText('In progress').waitFor();
    expect(await page.locator('.long-list li').count()).toBeLessThan(mostRows);
    // Members are not listed besides their clusters, however many there are.
    await page.getByRole('heading', { name: 'Single replicas 1', exact: true }).waitFor();
    await fleet.replaceCluster('c9', 'finalizing');
    await list.press('Home');
    await list.getByText('Finalizing').waitFor();
    // What waits is another part of the page, which has to follow the same change.
    for (const [i, name] of ['c11', 'c12'].entries()) {
      await fleet.replaceCluster(name, 'waiting-approval');
      await page.getByRole('heading', { name: `Waiting for you ${i + 1}` }).waitFor();
    }
    expect(browser.complaints.join('\n')).toBe('');
  });

  test('one is found by its name', async () => {
    const page = await open();
    await page.getByLabel('Search by name or state').fill(`C${clusters - 1}`);
    await page.getByRole('heading', { name: 'Clusters 1', exact: true }).waitFor();
    expect(await accessibilityProblems(page)).toEqual([]);
  });
});
