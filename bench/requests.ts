/**
 * Measures how long an operator waits for a request, through the command, the API and the page:
 *
 *     npm run bench:requests -- [--runs 5] [--clusters 2000]
 *
 * Each request is paired with the start of a bare Node. It prints the table of
 * docs/internals/benchmarks.md, with the worst ratio first.
 */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';

import { chromium } from 'playwright-core';

import { HttpControlPlane } from '../library/http.ts';
import { FleetEnvironment } from '../test/e2e/fleet/fleet-environment.ts';
import { provideToolchains } from '../test/setup/provide-toolchains.ts';
import { findOnPath } from '../test/setup/toolchain.ts';
import { machineText, median } from './measure.ts';
import { table } from './table.ts';

const { values } = parseArgs({
  options: {
    runs: { type: 'string', default: '5' },
    /** The size of the large inventory, which gets a schedule for every twenty clusters. */
    clusters: { type: 'string', default: '2000' },
  },
});

type Request = () => Promise<unknown>;

const node = (args: readonly string[], env: object = {}): Promise<unknown> =>
  promisify(execFile)(process.execPath, args, { env: { ...process.env, ...env } });

async function secondsOf(request: Request): Promise<number> {
  const start = performance.now();
  await request();
  return (performance.now() - start) / 1000;
}

/** Medians of pairs in alternating order, after one uncounted request. */
async function paired(request: Request): Promise<{ seconds: number; ratio: number }> {
  await request();
  const pairs: { own: number; bare: number }[] = [];
  for (let run = 0; run < Number(values.runs); run += 1) {
    const pair = { own: 0, bare: 0 };
    const parts = [
      async () => (pair.own = await secondsOf(request)),
      async () => (pair.bare = await secondsOf(() => node(['-e', '']))),
    ];
    for (const part of run % 2 === 0 ? parts : parts.toReversed()) await part();
    pairs.push(pair);
  }
  const ratio = median(pairs.map(({ own, bare }) => own / bare));
  return { seconds: median(pairs.map(({ own }) => own)), ratio };
}

async function readJson<Content>(name: string): Promise<Content> {
  return JSON.parse(await readFile(fleet.path(name), 'utf8')) as Content;
}

/**
 * Writes a fleet's file, padded with clusters that exist nowhere else.
 * @returns the file's text
 */
async function writeFleetFile(size: number): Promise<string> {
  const inventory = await readJson<{ clusters: Record<string, object> }>('inventory.yaml');
  const policy = await readJson<object>('policy.yaml');
  const member = (cluster: number, name: string): [string, object] => [
    name,
    { host: 'm1', source: `rocksdb://${fleet.path('data', 'm1', `${cluster}${name}`)}` },
  ];
  for (let n = clusters.length; n < size; n += 1) {
    const members = Object.fromEntries(['n1', 'n2', 'n3'].map((name) => member(n, name)));
    inventory.clusters[`c${n}`] = { members };
  }
  const schedules = Array.from({ length: Math.ceil(size / 20) }, (_, n): [string, object] => [
    `s${n}`,
    { fleet: `f${n}`, selection: { clusters: ['ended'] }, when: { cron: ['0 3 1 1 *'] }, policy },
  ]);
  const text = JSON.stringify({ inventory, schedules: Object.fromEntries(schedules) }, null, 1);
  await writeFile(fleet.path('fleet.json'), text);
  return text;
}

function requestsWith(file: string): Record<string, Request> {
  const bin = 'bin/quorumshift.mjs';
  const env = { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: token };
  const command =
    (line: string): Request =>
    () =>
      node([bin, ...line.split(' ')], env);
  const direct =
    (line: string): Request =>
    () =>
      node([bin, ...line.split(' ')], fleet.env);
  const view =
    (path: string, text: RegExp): Request =>
    async () => {
      await page.goto('about:blank');
      await page.goto(`${fleet.apiUrl}/#${path}`);
      await page.locator('main').getByText(text).first().waitFor();
    };
  const path = fleet.path('fleet.json');
  return {
    'command: `status`, without the API': direct('status soaking/n2'),
    'command: `fleet status`, without the API': direct('fleet status prod'),
    'command: `fleet status`': command('fleet status prod'),
    'command: `apply --dry-run`': command(`apply ${path} --dry-run`),
    'command: `apply`, without a change': command(`apply ${path}`),
    'command: `report`': command('report ended'),
    'command: `fleet rollback --dry-run`': command('fleet rollback prod --dry-run'),
    'command: `gate`': direct('gate open soaking'),
    'command: `fleet pause` and `fleet resume`': async () => {
      await command('fleet pause prod --reason bench')();
      await command('fleet resume prod')();
    },
    'API: a dry run of an apply': () => api.apply(file, { dryRun: true }),
    'API: a report': () => api.clusters.report('ended'),
    'API: a pause and its resume': async () => {
      await api.fleets.pause('prod', { reason: 'bench' });
      await api.fleets.resume('prod');
    },
    'page: a fleet': view('/fleets/prod', /soaking/),
    'page: the schedules': view('/schedules', /^s0$/),
    'page: a report': view('/reports/cluster/ended/r-ended', /n2/),
  };
}

/**
 * Measures how soon a run continues after its freeze is lifted. The run has waited so long that its
 * next poll of the store is over ten seconds away.
 */
async function secondsAfterLift(): Promise<number> {
  const { freeze } = await api.freezes.create({ cluster: 'frozen', reason: 'bench' });
  await fleet.startCluster('frozen');
  await fleet.untilCluster('frozen', 'the freeze', ({ waiting }) => waiting?.kind === 'frozen');
  await setTimeout(120_000);
  return secondsOf(async () => {
    await api.freezes.lift(freeze.id);
    await fleet.untilCluster('frozen', 'it begins', ({ waiting }) => waiting?.kind !== 'frozen');
  });
}

await provideToolchains(['test/web/scheduled-runs.test.ts'], { install: true });
const clusters = ['soaking', 'ended', 'frozen'];
const fleet = await FleetEnvironment.create({ machines: 1, clusters, withOneLeft: clusters });
const control = await readJson<object>('control.json');
const gates = { open: { exec: ['true'] } };
await writeFile(fleet.path('control.json'), JSON.stringify({ ...control, gates }));
await fleet.run([...fleet.processes, 'api']);
const made = await fleet.cli('token', 'create', 'bench', '--role', 'admin', '-o', 'json');
const { secret: token } = JSON.parse(made) as { secret: string };
const api = new HttpControlPlane({ url: fleet.apiUrl, token });
const executablePath = findOnPath('chromium') ?? '';
const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] });
const page = await browser.newPage();
try {
  await page.goto(`${fleet.apiUrl}/#token=${token}`);
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await fleet.startCluster('ended', { finalize: 'per-cluster' });
  await fleet.clusters.result('ended');
  const files = await fleet.files({ finalize: 'manual' });
  await fleet.cli('fleet', 'start', 'prod', '--clusters', 'soaking', ...files);
  await fleet.until('prod', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
  const rows: { name: string; size: number; seconds: number; ratio: number }[] = [];
  for (const size of [clusters.length, Number(values.clusters)]) {
    const file = await writeFleetFile(size);
    await api.apply(file);
    for (const [name, request] of Object.entries(requestsWith(file)))
      rows.push({ name, size, ...(await paired(request)) });
  }
  const cells = rows
    .toSorted((a, b) => b.ratio - a.ratio)
    .map((one) => [one.name, `${one.size}`, one.seconds.toFixed(2), one.ratio.toFixed(1)]);
  console.log(`${machineText()}\n`);
  console.log(table(['request', 'clusters', 'seconds', 'to a bare Node'], cells));
  console.log(`\nA run continues ${(await secondsAfterLift()).toFixed(1)} s after its freeze.`);
} finally {
  await browser.close();
  await fleet.close();
}
