/** Chooses the simulator's runs for the quick suite, by the branches that they add to it. */
import type { Vitest } from 'vitest/node';

import { sourceOf } from '../setup/suites.ts';
import { chosenRuns, keptRuns, writeChosenRuns } from '../simulation/chosen-runs.ts';
import { report, survey } from './survey.ts';

const scenarios = ['stopped', 'live', 'cluster', 'fleet', 'availability', 'servers'];

export interface Candidate {
  readonly name: string;
  readonly cpuMs: number;
  readonly branches: ReadonlySet<string>;
}

/**
 * Takes the run that adds the most for its time, until the time is used up. A branch often has an
 * effect only in some of the runs that reach it, so it still counts a little if few tests do.
 * @param reached how many of the other tests reach each branch
 */
export function choose(
  candidates: readonly Candidate[],
  { reached, budgetMs }: { readonly reached: ReadonlyMap<string, number>; budgetMs: number },
): Candidate[] {
  const counts = new Map(reached);
  const gainOf = ({ branches, cpuMs }: Candidate): number =>
    [...branches].reduce((sum, one) => sum + 4 ** -(counts.get(one) ?? 0), 0) / cpuMs;
  const chosen: Candidate[] = [];
  for (let leftMs = budgetMs; ;) {
    const [best] = candidates
      .filter((one) => one.cpuMs <= leftMs && !chosen.includes(one))
      .map((one) => ({ one, gain: gainOf(one) }))
      .toSorted((a, b) => b.gain - a.gain);
    if (best === undefined) return chosen;
    chosen.push(best.one);
    leftMs -= best.one.cpuMs;
    for (const one of best.one.branches) counts.set(one, (counts.get(one) ?? 0) + 1);
  }
}

/** Runs every candidate, and replaces the present runs with the best that take no longer. */
export async function chooseRuns(
  vitest: Vitest,
  files: readonly string[],
  seeds: number,
): Promise<void> {
  const present = chosenRuns();
  const fresh = scenarios.flatMap((name) =>
    Array.from({ length: seeds }, (_, i) => `${name} ${i + 1}`),
  );
  writeChosenRuns([...new Set([...present, ...keptRuns(), ...fresh])]);
  const candidates: Candidate[] = [];
  const reached = new Map<string, number>();
  for (const { file, title, cpuMs, branches } of await survey(vitest, files)) {
    if (sourceOf(file) === 'simulation/chosen.test.ts')
      candidates.push({ name: title, cpuMs, branches });
    else for (const one of branches) reached.set(one, (reached.get(one) ?? 0) + 1);
  }
  const before = candidates.filter(({ name }) => present.includes(name));
  if (before.length === 0) throw new Error('No present run has passed. Run npm test first.');
  const budgetMs = before.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  const chosen = choose(candidates, { reached, budgetMs });
  writeChosenRuns(chosen.map(({ name }) => name).toSorted());
  for (const [name, runs] of Object.entries({ present: before, chosen, tried: candidates })) {
    const added = new Set(runs.flatMap((run) => [...run.branches].filter((b) => !reached.has(b))));
    report(`The ${runs.length} ${name} runs add ${added.size} branches to ${reached.size}`);
  }
}
