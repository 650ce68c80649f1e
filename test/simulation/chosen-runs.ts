/** The runs of the quick suite, each as `cluster 17` for a seed, or as `kept/<name>.json`. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';

export const chosenFile = 'test/simulation/chosen.json';

export function chosenRuns(): string[] {
  return JSON.parse(readFileSync(chosenFile, 'utf8'));
}

export function writeChosenRuns(runs: readonly string[]): void {
  writeFileSync(chosenFile, `${JSON.stringify(runs, null, 2)}\n`);
}

export function keptRuns(): string[] {
  return readdirSync('test/simulation/kept').map((name) => `kept/${name}`);
}
