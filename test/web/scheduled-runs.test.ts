/** A job applies a file and follows its runs, and a person then finds them on the page. */
import { readFile } from 'node:fs/promises';

import type { Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { HttpControlPlane } from '../../library/http.ts';
import { runCli } from '../cli/run-cli.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { accessibilityProblems } from './browser.ts';
import { button, fill, FleetPage, shows } from './fleet-page.ts';

const main = (page: Page) => page.locator('main');

describe.skipIf(missing('temporal') || missing('chromium'))(
  'the runs of a schedule [OPS-27]',
  { timeout: timeLimits.journey },
  () => {
    let site: FleetPage;
    let env: Record<string, string>;
    let policy: object;
    let byCron = '';

    beforeAll(async () => {
      const clusters = ['a', 'b'];
      const shape = { clusters, withOneLeft: clusters, withPrograms: clusters };
      site = await FleetPage.start({ machines: 1, ...shape });
      env = {
        QUORUMSHIFT_API: site.fleet.apiUrl,
        QUORUMSHIFT_API_TOKEN: await site.token('admin', 'ann'),
      };
      const replica = { probeEverySeconds: null, deleteSource: true };
      await site.fleet.files({ finalize: 'auto', smallGroup: true, replica });
      policy = JSON.parse(await readFile(site.fleet.path('policy.yaml'), 'utf8'));
    });

    afterAll(() => site.close());

    /** @returns the exit code, a space, and the output */
    async function run(line: string, input?: object): Promise<string> {
      const stdin = input && { stdin: Buffer.from(JSON.stringify(input)) };
      const { code, stdout, stderr } = await runCli(line.split(' '), { env, ...stdin });
      return `${code} ${stdout.toString()}${stderr}`;
    }

    function apply(name: string, cron: string): Promise<string> {
      const where = { fleet: 'prod', selection: { clusters: ['a'] }, timeZone: 'Asia/Tokyo' };
      const sale = { from: '2099-11-25', until: '2099-11-30', reason: 'a sale' };
      const schedules = { [name]: { ...where, when: { cron: [cron] }, policy } };
      return run('apply - --prune', { schedules, freezes: { sale } });
    }

    async function metrics(): Promise<string> {
      const headers = { authorization: `Bearer ${env['QUORUMSHIFT_API_TOKEN']}` };
      return (await fetch(`${site.fleet.apiUrl}/metrics`, { headers })).text();
    }

    test('the report of a run started by cron shows the downtime during which writes were impossible', async () => {
      const members = ['n1', 'n2', 'n3'].map((raftId) => ({ raftId, voter: raftId !== 'n3' }));
      await site.fleet.changeViews('a', { members });
      const stop = await site.fleet.holdStop('a');
      const minute = new Date(Date.now() + 70_000).getUTCMinutes();
      expect(await apply('weekly', `${minute} * * * *`)).toMatch(/^0 /);
      expect(await run('schedule show weekly')).not.toContain('a sale');
      await stop.reached();
      expect(await run('report prod')).toMatch(/^3 error \[report.unfinished\]/);
      await stop.release();
      await site.fleet.untilNotified(/^fleet\/prod ended/);
      const last = (await readFile(site.fleet.path('notices'), 'utf8')).trim().split('\n').at(-1);
      const notice: { run: string } = JSON.parse(last ?? '');
      expect(notice).toMatchObject({
        outcome: 'finalized',
        totals: { finalized: 1, unchanged: 2 },
      });
      byCron = notice.run;
      expect(last).toContain(`"link":"https://page.example/#/reports/fleet/prod/${byCron}"`);
      expect(await run('report prod')).toMatch(/^0 .*by schedule weekly.*a\/n2 .*s \(no writes\)/s);
      expect(await metrics()).toMatch(/last_downtime_seconds\{cluster="a"\} (?!0\n)/);
    });

    test('"schedule trigger --wait" prints the run’s outcome, or reports at once that a freeze skips it', async () => {
      const said = await run('schedule trigger weekly --wait --reason disks');
      expect(said).toMatch(/^0 triggered schedule weekly: run s\d{8}T.*outcome finalized/s);
      expect(await run('report prod')).toMatch(
        /nothing to do.*by ann .*who triggered.*because +disks.*3 members unchanged/is,
      );
      expect(await run('report a')).toMatch(/who triggered schedule weekly.*part of +fleet prod/s);
      const { freeze }: { freeze: { id: string } } = JSON.parse(
        (await run('freeze create --all --reason incident -o json')).slice(2),
      );
      expect(await run('schedule trigger weekly --wait')).toMatch(
        /^3 skipped this run .*has frozen everything.*schedule.not-begun/s,
      );
      expect(await run('report prod')).toMatch(/^3 .*skipped\nreason .*incident/is);
      await expect.poll(metrics).toContain('schedule_skipped_runs{schedule="weekly"} 1');
      await run(`freeze lift ${freeze.id}`);
    });

    test('the page lists each run under its own schedule, in that schedule’s time zone', async () => {
      const page = await site.open('/schedules', { timezoneId: 'America/Lima' });
      const runs = page.getByRole('region', { name: 'Runs of weekly' });
      await shows(runs, /Asia\/Tokyo\s+1 had nothing to do[^]*Asia\/Tokyo\s+1 succeeded/);
      await shows(page.locator('figcaption'), 'Asia/Tokyo');
      await site.go(page, '/');
      await page.getByRole('link', { name: byCron }).filter({ hasText: 'fleet' }).click();
      await shows(main(page), /Report of fleet prod[^]*America\/Lima[^]*\d s \(no writes\)/);
      expect(await apply('renamed', '0 3 1 1 *')).toMatch(/^0 create .*delete +schedule weekly/s);
      await site.go(page, '/schedules');
      await page.getByRole('heading', { name: 'renamed' }).waitFor();
      const listed = await page.request.get(`${site.fleet.apiUrl}/v1/schedules/renamed/runs`, {
        headers: { authorization: `Bearer ${env['QUORUMSHIFT_API_TOKEN']}` },
      });
      expect(await listed.json()).toEqual({ runs: [] });
      await page.getByRole('link', { name: 'Reports of earlier runs' }).click();
      await shows(main(page), /schedule weekly\s+Nothing to do/);
      expect(await accessibilityProblems(page)).toEqual([]);
      await page.getByRole('link', { name: byCron }).click();
      await page.getByRole('heading', { name: 'Report of fleet prod' }).waitFor();
      expect(site.browser.complaints).toEqual([]);
    });

    test('the audit page filters by action and schedule, and keeps the filter after a reload', async () => {
      const page = await site.open('/audit');
      await fill(page, { Action: 'trigger', Subject: 'weekly' });
      await button(page, 'Filter').click();
      await page.reload();
      await shows(page.locator('.log'), /^(?![^]*schedule.put)[^]*schedule.trigger[^]*disks/);
      expect(await page.getByLabel('Action').inputValue()).toBe('trigger');
    });

    test('a freeze form that is edited after a lost response can be sent again, and an open plan shows the freeze', async () => {
      const plan = await site.open('/start/cluster/b');
      await plan.getByRole('radio', { name: 'Compact' }).check();
      await button(plan, 'Run the checks').click();
      await shows(main(plan), 'Ready to start');
      const page = await site.open('/freezes');
      // The server gets the first request, but its answer is lost.
      await page.route('**/v1/freezes', async (route) => {
        if (!route.request().postData()?.includes('first')) return route.continue();
        await route.fetch();
        return route.abort();
      });
      await fill(page, { Reason: 'first' });
      await button(page, 'Freeze').click();
      await page.getByRole('alert').waitFor();
      await fill(page, { Reason: 'second' });
      await button(page, 'Freeze').click();
      await shows(page.getByLabel('Standing freezes'), 'second');
      await shows(main(plan), /It can start, but it then waits until freeze/);
      const { freezes } = JSON.parse(await site.cli('freeze', 'list', '-o', 'json'));
      for (const { id } of freezes) await site.cli('freeze', 'lift', id);
    });

    test('a rollback names the node that it restarts, and fleet health shows it as the last result', async () => {
      await site.fleet.startCluster('b');
      await site.fleet.untilCluster('b', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
      const stops = 'the rollback stops and restarts this serving node: b/n2\n';
      for (const line of ['cluster rollback b', 'rollback b/n2'])
        expect(await run(`${line} --dry-run`)).toBe(`0 nothing was changed; ${stops}`);
      expect(await run('cluster rollback b --wait')).toContain(stops);
      await expect.poll(() => run('fleet health')).toMatch(/^b .*(rolled back|partly)/m);
    });

    test('a compaction through the API needs no target, and any other migration does', async () => {
      const token = await site.token();
      const { migrations } = new HttpControlPlane({ url: site.fleet.apiUrl, token });
      const replica = { cluster: 'b', member: 'n2' };
      const { findings } = await migrations.plan({ replica, policy: { compact: true } });
      expect(findings.filter(({ ok }) => !ok)).toEqual([]);
      await expect(migrations.plan({ replica })).rejects.toThrow('only a compaction needs none');
    });
  },
);
