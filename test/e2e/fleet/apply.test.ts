/** A fleet's file is applied by command around real rollouts, whose reports are then read. */
import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';

import { HttpControlPlane } from '../../../library/http.ts';
import { runCli } from '../../cli/run-cli.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { accessibilityProblems, TestBrowser } from '../../web/browser.ts';
import { FleetEnvironment } from './fleet-environment.ts';

describe.skipIf(missing('temporal'))('a fleet in a file', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;
  let plane: HttpControlPlane;
  let token = '';
  let inventory: object;
  let weekly: { fleet: string; when: { cron: string[] }; policy: object; followInventory: true };
  const runs: string[] = [];

  beforeAll(async () => {
    const clusters = ['a', 'b'];
    fleet = await FleetEnvironment.create({ machines: 1, clusters, withOneLeft: clusters });
    await fleet.run([...fleet.processes, 'api']);
    const created = await fleet.cli('token', 'create', 'ci', '--role', 'admin', '-o', 'json');
    ({ secret: token } = JSON.parse(created) as { secret: string });
    plane = new HttpControlPlane({ url: fleet.apiUrl, token });
    inventory = JSON.parse(await readFile(fleet.path('inventory.yaml'), 'utf8'));
    await fleet.files({
      finalize: 'auto',
      undoFailedStart: false,
      replica: { probeEverySeconds: null, deleteSource: true },
    });
    const policy = JSON.parse(await readFile(fleet.path('policy.yaml'), 'utf8'));
    weekly = { fleet: 'prod', when: { cron: ['0 3 1 1 *'] }, policy, followInventory: true };
  });

  afterAll(() => fleet.close());

  /** Runs a command that knows only the API. @returns the exit code, a space, and the output */
  async function run(...args: string[]): Promise<string> {
    const env = { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: token };
    const { code, stdout, stderr } = await runCli(args, { env, cwd: fleet.root });
    return `${code} ${stdout.toString()}${stderr}`;
  }

  async function apply(schedules: object, ...options: string[]): Promise<string> {
    const text = stringify({ schedules, inventory }, { aliasDuplicateObjects: false });
    await writeFile(fleet.path('fleet.yaml'), text);
    return run('apply', 'fleet.yaml', ...options);
  }

  const lastLine = async () => (await plane.auditLines({}, 1))[0]?.seq;

  test('a fleet file with an invalid schedule is refused as a whole, and the error names the line [OPS-26]', async () => {
    const wrong = { when: { cron: ['never'] }, fleet: 'x', policy: weekly.policy };
    const typo = { ...weekly, selection: { clusters: ['c'] } };
    expect(await apply({ wrong, weekly, typo })).toMatch(
      /^2 .*line 3, column 5: schedules.wrong.when: .*schedules.typo.selection: cluster "c"/s,
    );
    await expect(plane.inventory()).rejects.toMatchObject({ code: 'request.not-found' });
  });

  test('a dry run previews a fleet file, two concurrent jobs apply it only once, and its schedule can then be planned [OPS-26]', async () => {
    expect(await apply({ weekly }, '--dry-run')).toMatch(
      /^16 create +cluster a.*create +schedule weekly\n.*covers 6 members.*wave-2: b/s,
    );
    const file = { inventory, schedules: { weekly } };
    const both = await Promise.all([plane.apply(file), plane.apply(file)]);
    expect(both.map(({ changes }) => changes.length).toSorted((a, b) => a - b)).toEqual([0, 3]);
    const seq = await lastLine();
    expect(await apply({ weekly }, '--prune')).toBe('0 ok  there is nothing to change\n');
    expect(await lastLine()).toBe(seq);
    const plan = /weekly runs next at .*2 clusters.*each stop takes at most about/s;
    expect(await run('schedule', 'plan', 'weekly')).toMatch(plan);
    expect(await fleet.cli('schedule', 'plan', 'weekly')).toMatch(plan);
  });

  test('a schedule shows that its run has failed, and the report lists each member only after the run has ended [OPS-27]', async () => {
    await fleet.breakProbe('b');
    const started = await plane.schedules.start('weekly');
    await expect
      .poll(() => run('schedule', 'show', 'weekly'))
      .toMatch(/began .*: (fail|a cluster needs)/);
    expect(await run('fleet', 'list')).not.toMatch(/in progress/i);
    expect(await run('report', 'prod')).toMatch(/^3 error \[report.unfinished\]/);
    await fleet.mend('b');
    await plane.fleets.resume('prod');
    const { rolloutId, totals } = await plane.schedules.result(started);
    runs.push(rolloutId);
    const report = await plane.fleets.report('prod');
    expect(report).toMatchObject({ id: rolloutId, schedule: 'weekly', totals });
    const measured = { bytesBefore: expect.any(Number), downtimeMs: expect.any(Number) };
    const moved = { outcome: 'finalized', proof: expect.any(String), ...measured };
    const ofCluster = [{ outcome: 'unchanged' }, moved, { outcome: 'unchanged' }];
    expect(report.members).toMatchObject([...ofCluster, ...ofCluster]);
    expect(await run('schedule', 'show', 'weekly')).toMatch(
      /: finalized; 2 of 6 members finalized, .* freed, longest downtime/,
    );
    expect(await fleet.cli('report', 'b')).toMatch(/^cluster b .*b\/n2 +m1 +finalized/s);
    expect((await run('report', 'prod', '-o', 'csv')).trimEnd().split('\n')).toHaveLength(7);
  });

  test('applying a fleet file that still has the old sources keeps the migrated sources in the inventory [OPS-26]', async () => {
    expect(await run('inventory', 'diff', 'inventory.yaml')).toMatch(/^4 .*elsewhere +a\/n2/s);
    expect(await run('inventory', 'update')).toMatch(/^0 /);
    expect(await apply({ weekly }, '--dry-run')).toMatch(/^0 note +a\/n2 keeps the source \S+-new/);
    expect(await run('inventory', 'put', 'inventory.yaml')).toMatch(/^0 .*kept +a\/n2/s);
    expect(await fleet.cli('inventory', 'put', fleet.path('inventory.yaml'))).toContain(
      'b/n2 keeps',
    );
    expect(await run('inventory', 'diff')).toMatch(/^0 /);
    const { rolloutId, outcome } = await plane.schedules.result(
      await plane.schedules.start('weekly'),
    );
    runs.push(rolloutId);
    expect(outcome).toBe('finalized');
    expect(await run('report', 'prod', '--id', runs[0] ?? '')).toContain('2 of 6 members');
  });

  test.skipIf(missing('chromium'))(
    'the web page plots a schedule’s runs, and links to their reports',
    async () => {
      const browser = await TestBrowser.start();
      onTestFinished(() => browser.close());
      const page = await browser.open(`${fleet.apiUrl}/#token=${token}`);
      await page.getByRole('link', { name: 'Schedules' }).click();
      await page.getByText('Longest downtime of each run').waitFor();
      await page.getByRole('link', { name: runs[0] ?? '' }).click();
      await page.getByRole('heading', { name: 'Report of fleet prod' }).waitFor();
      expect(await page.getByRole('row', { name: 'a/n2' }).innerText()).toMatch(/Finalized.*B.*s/s);
      expect([await accessibilityProblems(page), browser.complaints]).toEqual([[], []]);
      await page.goto(`${fleet.apiUrl}/#/clusters/a`);
      await page.getByRole('link', { name: 'Show the report of this run' }).click();
      await page.getByText('3 members unchanged').waitFor();
    },
  );

  test('applying a fleet file keeps a schedule’s pause, and --prune deletes only schedules that the file has declared [OPS-26]', async () => {
    await plane.schedules.pause('weekly', 'an incident');
    const changed = { ...weekly, overlap: 'buffer-one', paused: false, note: 'from git' };
    const byHand = { ...weekly, fleet: 'other', followInventory: false };
    for (const schedule of ['own', 'adopted']) await plane.schedules.put({ schedule, ...byHand });
    const past = { ...byHand, when: { at: '2020-01-01T00:00:00Z' } };
    const said = await apply({ weekly: changed, adopted: byHand, past });
    expect(said).toMatch(/^0 update +schedule weekly\n +overlap: skip → buffer-one\n +each run/);
    expect(said).toMatch(/adopt +schedule adopted.*stays paused.*past is ignored/s);
    const kept = { paused: true, note: 'an incident', overlap: 'buffer-one' };
    expect(await plane.schedules.describe('weekly')).toMatchObject(kept);
    // A manual change counts as drift, and the schedule still belongs to the file.
    await plane.schedules.update('adopted', { selection: { clusters: ['b'] } });
    expect(await apply({ adopted: byHand }, '--dry-run')).toMatch(
      /^16 .*selection.clusters: \["b"\] → \(none\).*adds a.*weekly is no longer/s,
    );
    expect(await apply({}, '--prune', '--allow-empty')).toMatch(
      /^0 delete +schedule adopted\ndelete +schedule weekly/,
    );
    const left = await plane.schedules.list({ limit: 10 });
    expect(left.map(({ schedule }) => schedule)).toEqual(['own']);
  });
});
