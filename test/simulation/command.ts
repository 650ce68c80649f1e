/** The options and the output of `npm run simulate`. CONTRIBUTING.md describes them. */
import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';

import { Command, InvalidArgumentError, Option } from 'commander';

import { scenarios, type AnyScenario } from './scenarios.ts';
import { runKept, runPlan, shrink, type KeptRun } from './search.ts';
import type { World } from './world.ts';

interface Options {
  readonly scenario: string;
  readonly seed?: number;
  readonly seeds?: number;
  readonly minutes?: number;
  readonly replay?: readonly string[];
  readonly also?: readonly string[];
  readonly keep?: string;
  readonly failures: number;
}

function count(text: string): number {
  if (/^\d{1,10}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number.');
}

/** @returns the exit code */
export async function simulate(): Promise<number> {
  const options = new Command('npm run simulate --')
    .addOption(new Option('--scenario <name>').choices(Object.keys(scenarios)).default('stopped'))
    .option('--seed <n>', 'alone: print the trace of this run; else the first seed', count)
    .option('--seeds <n>', 'run so many seeds', count)
    .option('--minutes <n>', 'run seeds for so long', count)
    .option('--failures <n>', 'stop after so many failed runs', count, 1)
    .option('--keep <file>', 'write the shrunk plan of a failed run to this file')
    .option('--replay <file...>', 'run saved plans')
    .option('--also <file...>', 'count what these saved plans reach together with the seeds')
    .parse()
    .opts<Options>();
  if (options.replay !== undefined) return replay(options.replay);
  const scenario = scenarios[options.scenario] as AnyScenario;
  const { seed, seeds, minutes } = options;
  if (seed === undefined || (seeds ?? minutes) !== undefined) return search(scenario, options);
  const world = await runPlan(scenario, scenario.planOf(seed));
  console.log(world.trace.join('\n'));
  if (world.violation !== null) await report(scenario, { ...options, seed }, world);
  return world.violation === null ? 0 : 1;
}

async function replay(files: readonly string[]): Promise<number> {
  let failed = 0;
  for (const file of files) {
    const { trace, violation } = await runKept(file);
    if (files.length === 1 || violation !== null) console.log(trace.join('\n'));
    console.log(`${file}: ${violation?.check ?? 'passed'}`);
    failed += violation === null ? 0 : 1;
  }
  return failed === 0 ? 0 : 1;
}

async function search(scenario: AnyScenario, options: Options): Promise<number> {
  const { seed: first = randomInt(2 ** 31), minutes = Infinity } = options;
  const { seeds = minutes === Infinity ? 1000 : Infinity } = options;
  const reached = new Map(scenario.reachable.map((name) => [name, 0]));
  const tally = (world: World): void => {
    for (const name of world.reached) reached.set(name, (reached.get(name) ?? 0) + 1);
  };
  const [began, cpuBefore] = [process.uptime(), process.cpuUsage()];
  let [runs, failed] = [0, 0];
  while (runs < seeds && process.uptime() - began < minutes * 60 && failed < options.failures) {
    const seed = first + runs;
    const world = await runPlan(scenario, scenario.planOf(seed));
    runs += 1;
    tally(world);
    if (world.violation === null) continue;
    failed += 1;
    await report(scenario, { ...options, seed }, world);
  }
  for (const file of options.also ?? []) tally(await runKept(file));
  const { user, system } = process.cpuUsage(cpuBefore);
  console.log('runs that reached each:');
  for (const [name, n] of [...reached].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    console.log(`${String(n).padStart(8)}  ${name}`);
  }
  const rate = ((runs * 1e6) / (user + system)).toFixed(1);
  console.log(`seeds ${first}..${first + runs - 1}: ${failed} failed; ${rate} runs a CPU second`);
  return failed === 0 ? 0 : 1;
}

async function report(
  scenario: AnyScenario,
  { seed, keep, scenario: name }: Options & { readonly seed: number },
  { violation }: World,
): Promise<void> {
  const plan = await shrink(scenario, scenario.planOf(seed), violation?.check ?? '');
  const { trace } = await runPlan(scenario, plan);
  console.log(`\nseed ${seed} fails: ${violation?.check}. Shrunk:\n${trace.join('\n')}\n`);
  const kept: KeptRun = { scenario: name, plan };
  if (keep !== undefined) writeFileSync(keep, `${JSON.stringify(kept, null, 2)}\n`);
}
