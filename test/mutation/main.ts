/**
 * `npm run mutate`: breaks one condition, boundary or statement at a time, and reports whether
 * the quick suite fails. A mutant may disable the guard of a deletion, so the tests run in a copy
 * of the checkout, with a home directory of their own, and never as root.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { createHash, randomInt } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { parseArgs } from 'node:util';

import { messageOf } from '../../core/errors.ts';
import { findTemporalBinary } from '../../worker/dev/temporal-server-source.ts';
import { chosenFile } from '../simulation/chosen-runs.ts';
import {
  conditionsOf,
  mutantsOf,
  quickFilesReaching,
  safetyChecks,
  type Condition,
  type Mutant,
} from './mutants.ts';
import { withSwitches } from './sites.ts';
import type { Plan } from './trials.ts';

const nobody = 65_534;
const isRoot = process.getuid?.() === 0;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      sample: { type: 'string' },
      seed: { type: 'string', default: String(randomInt(1_000_000)) },
      tests: { type: 'string', multiple: true, default: [''] },
      seconds: { type: 'string', default: '3600' },
      unreached: { type: 'boolean', default: false },
      choose: { type: 'string' },
    },
  });
  const mutantMs = 1000 * countOf('--seconds', values.seconds);
  const seeds = values.choose === undefined ? null : countOf('--choose', values.choose);
  const sites = conditionsOf(positionals.length > 0 ? positionals : safetyChecks);
  const all = sites.flatMap(mutantsOf);
  const mutants =
    values.sample === undefined
      ? all
      : sampleOf(all, countOf('--sample', values.sample), values.seed);
  // Every switch slows the tests down, so only the sample gets one.
  const chosen = new Set(mutants.map(({ key }) => key));
  const conditions = sites.filter((site) => mutantsOf(site).some(({ key }) => chosen.has(key)));
  const files = quickFilesReaching(new Set(conditions.map(({ file }) => file))).filter((file) =>
    values.tests.some((part) => file.includes(part.replace(/\.ts$/, '.js'))),
  );
  if (files.length === 0) throw new Error('None of the chosen quick tests imports that code.');
  console.log(`${mutants.length} of ${all.length} mutants, against ${files.length} test files`);
  const copy = mkdtempSync(join(tmpdir(), 'mutants-'));
  try {
    await fillCopy(copy, conditions);
    const plan = { mutants, files, mutantMs, seeds, onlySurveys: values.unreached };
    const code = await runTrials(copy, plan);
    if (seeds !== null && code === 0) cpSync(join(copy, chosenFile), chosenFile);
    return code;
  } finally {
    rmSync(copy, { recursive: true, force: true, maxRetries: 5 });
  }
}

function countOf(option: string, text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new Error(`${option} takes a whole number, such as 100, and not "${text}".`);
}

/** Draws by name, so that a seed keeps most of its sample when some files change. */
function sampleOf(mutants: readonly Mutant[], size: number, seed: string): Mutant[] {
  console.log(`Repeat this sample with --seed ${seed}`);
  const rank = ({ name }: Mutant): number =>
    createHash('sha256').update(`${seed} ${name}`).digest().readUIntBE(0, 6);
  return mutants.toSorted((a, b) => rank(a) - rank(b)).slice(0, size);
}

async function fillCopy(copy: string, conditions: readonly Condition[]): Promise<void> {
  const names = readdirSync('.').filter((name) => !/^(\.git|\.cache|node_modules)$/.test(name));
  execFileSync('cp', ['-a', ...names, copy]);
  for (const file of new Set(conditions.map((it) => it.file))) {
    const code = withSwitches(
      readFileSync(file, 'utf8'),
      conditions.filter((it) => it.file === file),
    );
    const from = relative(dirname(file), 'dist/test/mutation/switch.js');
    // Bundled workflows cannot read files, so only tests that import this code see its mutants.
    const head = /^dist\/(core|workflows)\//.test(file)
      ? 'const $decide = globalThis.$decide ?? ((id, value) => value);'
      : `import { $decide } from '${from}';`;
    writeFileSync(join(copy, file), head + code);
  }
  // The command line then loads the modules, and not its bundles.
  writeFileSync(join(copy, 'dist/.tsbuildinfo'), '');
  const { binary } = await findTemporalBinary({
    env: process.env,
    install: true,
    log: console.log,
  });
  cpSync(binary, join(copy, 'temporal'), { dereference: true });
  mkdirSync(join(copy, 'tmp'));
  if (isRoot) execFileSync('chown', ['-R', `${nobody}:${nobody}`, copy]);
  // Hard links are faster, but cannot cross file systems.
  if (spawnSync('cp', ['-al', 'node_modules', copy]).status !== 0)
    execFileSync('cp', ['-a', 'node_modules', copy]);
}

async function runTrials(copy: string, plan: Plan): Promise<number> {
  writeFileSync(join(copy, 'plan.json'), JSON.stringify(plan));
  const child = spawn(process.execPath, ['dist/test/mutation/trials.js', 'plan.json'], {
    cwd: copy,
    env: {
      PATH: process.env['PATH'],
      HOME: copy,
      TMPDIR: join(copy, 'tmp'),
      QUORUMSHIFT_TEMPORAL_BIN: join(copy, 'temporal'),
    },
    // The failures of tests are expected, so only the report is shown.
    stdio: ['ignore', 'ignore', 'ignore', process.stdout],
    detached: true,
    ...(isRoot && { uid: nobody, gid: nobody }),
  });
  await once(child, 'spawn');
  const endGroup = (): void => {
    try {
      process.kill(-Number(child.pid), 'SIGKILL');
    } catch {
      // No process was left.
    }
  };
  process.on('SIGINT', endGroup).on('SIGTERM', endGroup);
  await once(child, 'exit');
  endGroup();
  return child.exitCode ?? 1;
}

process.exitCode = await main().catch((error: unknown) => {
  console.error(messageOf(error));
  return 1;
});
