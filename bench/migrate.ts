/**
 * Measures what `migrate` spends outside its rollout, on three machines that run Vault:
 *
 *     npm run bench:migrate -- --against <built checkout> [--runs 3] [--steps]
 *
 * Each run compacts the cluster with nothing cached, and finalizes with a second command.
 * It needs what test/e2e/machines/ needs, and prints the table of docs/internals/benchmarks.md.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';

import { InstalledCluster } from '../test/e2e/machines/installed-cluster.ts';
import { provideToolchains } from '../test/setup/provide-toolchains.ts';
import { machineText, median } from './measure.ts';
import { table } from './table.ts';

const { values } = parseArgs({
  options: {
    against: { type: 'string' },
    runs: { type: 'string', default: '3' },
    /** Keeps the packed agent from the first run on, as an operator's machine does. */
    cached: { type: 'boolean', default: false },
    /** Also prints the commands' lines, each with its time in seconds. */
    steps: { type: 'boolean', default: false },
  },
});

/** In seconds since the command was started. */
interface Timeline {
  /**
   * When the command begins to follow the rollout, as shown by the line that names the web page.
   */
  readonly following: number;
  readonly result: number;
  readonly exit: number;
}

async function migrate(checkout: string, option: string): Promise<Timeline> {
  const { operator } = cluster.network;
  const variables = { ...cluster.variables, QUORUMSHIFT_CACHE: join(operator.directory, 'cache') };
  const [program, ...args] = operator.command(
    ...Object.entries(variables).map((pair) => pair.join('=')),
    process.execPath,
    resolve(checkout, 'bin/quorumshift.mjs'),
    ...`migrate vault --ssh admin@vault-1 --state-dir state --yes -o json ${option}`.split(' '),
  );
  const start = performance.now();
  const now = (): number => (performance.now() - start) / 1000;
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const seen = { following: NaN, result: NaN, text: '' };
  child.stdout.once('data', () => (seen.result = now())).resume();
  createInterface({ input: child.stderr }).on('line', (line) => {
    if (line.includes(' web page: ')) seen.following = now();
    seen.text += `${now().toFixed(1).padStart(6)} ${line}\n`;
  });
  await once(child, 'close');
  if (child.exitCode !== 0) throw new Error(`migrate ${option} has failed:\n${seen.text}`);
  if (values.steps)
    console.log(`${checkout} ${option}\n${seen.text}${seen.result.toFixed(1)} result, then exit`);
  return { ...seen, exit: now() };
}

const parts = [
  'A first `migrate`, until its rollout starts',
  'The same command, after its result',
  '`--finalize`',
  'All of these',
];

async function secondsOfParts(checkout: string): Promise<number[]> {
  if (!values.cached) await cluster.network.operator.run('rm -rf cache');
  await cluster.untilHealthy();
  const first = await migrate(checkout, '--compact --soak 1');
  const last = await migrate(checkout, '--finalize');
  const seconds = [first.following, first.exit - first.result, last.exit];
  return [...seconds, seconds.reduce((sum, part) => sum + part)];
}

await provideToolchains(['test/e2e/machines/migrate.test.ts'], { install: true });
const cluster = await InstalledCluster.start('vault');
try {
  const own: number[][] = [];
  const other: number[][] = [];
  for (let run = 0; run < Number(values.runs); run += 1) {
    const pair = [
      async () => own.push(await secondsOfParts('.')),
      async () => values.against && other.push(await secondsOfParts(values.against)),
    ];
    for (const measure of run % 2 === 0 ? pair : pair.toReversed()) await measure();
  }
  const rows = parts.map((name, i) => {
    const ratios = other.map((seconds, run) => (own[run]?.[i] ?? NaN) / (seconds[i] ?? NaN));
    const ratio = ratios.length === 0 ? '' : median(ratios).toFixed(2);
    return [name, median(own.map((seconds) => seconds[i] ?? NaN)).toFixed(1), ratio];
  });
  console.log(`${machineText()}\n\n${table(['part', 'seconds', 'to the other release'], rows)}`);
} finally {
  await cluster.network.close();
}
