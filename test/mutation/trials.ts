/**
 * Runs in the mutated copy. A first run finds the tests that each mutant would affect, and the
 * mutant then gets only those, the cheapest file first. A failure or a hang counts only if the same
 * tests pass without the mutant, so that a busy machine or a test's order does not kill it.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { inspect } from 'node:util';

import { defineConfig } from 'vitest/config';
import { createVitest, type Vitest } from 'vitest/node';

import { writeWorkflowBundle } from '../../worker/control/workflow-bundle.ts';
import { sourceOf } from '../setup/suites.ts';
import { chooseRuns } from './choose.ts';
import type { Mutant } from './mutants.ts';
import { report, survey, type Passed } from './survey.ts';
import { modeFile, workerFile } from './switch.ts';

export interface Plan {
  readonly mutants: readonly Mutant[];
  readonly files: readonly string[];
  /** Only lists the mutants that affect no test. */
  readonly onlySurveys: boolean;
  /** Only chooses the simulator's runs, also among so many seeds of each scenario. */
  readonly seeds: number | null;
  /** After this time, a mutant is reported as undecided. */
  readonly mutantMs: number;
}

interface Trial {
  readonly file: string;
  readonly testIds: string[];
  readonly ms: number;
}

/** A run hangs if it takes this many times as long as without the mutant. */
const hangFactor = 5;
const startMs = 10_000;

/** The tests that a mutant would affect, by file. */
function trialsOf(key: string, passed: readonly Passed[]): Trial[] {
  const affected = passed.filter(({ branches }) => branches.has(key));
  const trials = [...new Set(affected.map(({ file }) => file))].map((file) => {
    const tests = affected.filter((test) => test.file === file);
    return {
      file,
      testIds: tests.map(({ id }) => id),
      ms: tests.reduce((sum, { ms }) => sum + ms, 0),
    };
  });
  return trials.toSorted((a, b) => Number(isDirect(b)) - Number(isDirect(a)) || a.ms - b.ms);
}

/** @returns the tests that ran, up to the first failure */
async function run(
  vitest: Vitest,
  { file, testIds }: Trial,
  { mode, limitMs }: { readonly mode: string; readonly limitMs: number },
): Promise<{ outcome: 'passed' | 'failed' | 'hung'; ran: string[] }> {
  writeFileSync(modeFile, mode);
  writeFileSync(workerFile, '');
  let hasHung = false;
  const timer = setInterval(() => {
    const pid = Number(readFileSync(workerFile, 'utf8'));
    if (pid > 0 && !hasHung && existsSync(`/proc/${pid}`)) hasHung = process.kill(pid, 'SIGKILL');
  }, limitMs);
  const { testModules, unhandledErrors } = await vitest
    .runTestSpecifications([vitest.getRootProject().createSpecification(file, { testIds })])
    .finally(() => clearInterval(timer));
  if (hasHung) return { outcome: 'hung', ran: testIds };
  const module = testModules.find(({ moduleId }) => moduleId === file);
  const [failed] = module?.children.allTests('failed') ?? [];
  if (failed) return { outcome: 'failed', ran: testIds.slice(0, testIds.indexOf(failed.id) + 1) };
  const hasPassed = module?.state() === 'passed' && unhandledErrors.length === 0;
  return { outcome: hasPassed ? 'passed' : 'failed', ran: testIds };
}

/** These tests are the most likely to fail, and depend neither on each other nor on time. */
function isDirect({ file }: Trial): boolean {
  return sourceOf(file).startsWith('decisions/');
}

async function verdictOn(
  vitest: Vitest,
  trials: readonly Trial[],
  { key, mutantMs }: { readonly key: string; readonly mutantMs: number },
): Promise<{ verdict: 'killed' | 'survived' | 'undecided'; by?: string }> {
  const end = performance.now() + mutantMs;
  for (const trial of trials) {
    const [file, hangMs] = [sourceOf(trial.file), hangFactor * (startMs + trial.ms)];
    const limitMs = Math.min(hangMs, end - performance.now());
    const { outcome, ran } = await run(vitest, trial, { mode: key, limitMs });
    if (outcome === 'passed') continue;
    if (outcome === 'hung' && limitMs < hangMs) return { verdict: 'undecided' };
    const killed = { verdict: 'killed', by: `${file} ${outcome}` } as const;
    if (outcome === 'failed' && isDirect(trial)) return killed;
    const unmutated = { mode: 'none', limitMs: outcome === 'hung' ? hangMs / hangFactor : hangMs };
    const control = await run(vitest, { ...trial, testIds: ran }, unmutated);
    if (control.outcome === 'passed') return killed;
    report(`Ignoring ${file}, which also ${control.outcome} without the mutant`);
  }
  return { verdict: 'survived' };
}

async function tryAll(
  vitest: Vitest,
  { mutants, files, onlySurveys, mutantMs }: Plan,
): Promise<void> {
  const passed = await survey(vitest, files);
  vitest.config.bail = vitest.getRootProject().config.bail = 1;
  const reached: Mutant[] = [];
  for (const mutant of mutants) {
    if (trialsOf(mutant.key, passed).length > 0) reached.push(mutant);
    else report(`unreached ${mutant.name}`);
  }
  report(`${reached.length} of ${mutants.length} mutants affect a test`);
  if (onlySurveys) return;
  let killed = 0;
  for (const { key, name } of reached) {
    const { verdict, by } = await verdictOn(vitest, trialsOf(key, passed), { key, mutantMs });
    report(`${verdict.padEnd(9)} ${name}${by === undefined ? '' : ` (${by})`}`);
    if (verdict === 'killed') killed += 1;
  }
  report(`The quick suite fails for ${killed} of ${mutants.length} mutants`);
}

process.on('uncaughtExceptionMonitor', (error) => report(inspect(error)));
await writeWorkflowBundle();
const vitest = await createVitest(
  'test',
  // Neither the cache nor this loader writes to node_modules.
  { watch: false, cache: false, configLoader: 'runner', maxWorkers: 2 },
  defineConfig({ test: { setupFiles: ['dist/test/mutation/name-test.js'] } }),
);
try {
  const plan: Plan = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8'));
  await (plan.seeds === null ? tryAll(vitest, plan) : chooseRuns(vitest, plan.files, plan.seeds));
} finally {
  await vitest.close();
}
// Vitest has set the exit code for the failures.
process.exit(0);
