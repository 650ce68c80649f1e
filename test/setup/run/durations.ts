/** What each test file took when it last passed. Vitest begins with the longest. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

import { isExhaustive } from '../sampling.ts';

export interface FileCost {
  /** With its hooks, and without its wait for slots. */
  readonly seconds: number;
  /** Of its process and all descendants, which the shared Temporal server is not. */
  readonly cpuSeconds?: number;
  /** The largest sum of those processes' resident memory. */
  readonly peakMiB?: number;
}

/** By the path of the source below `test/`. */
type Durations = Readonly<Record<string, FileCost>>;

/** Many files take far longer with `--all`, so it has figures of its own. */
const name = isExhaustive ? 'durations-all.json' : 'durations.json';

/** Known on a fresh clone. */
export const committedDurations = `test/setup/run/${name}`;

/** Of this clone's own runs. It is complete, so it can be copied over the committed file. */
export const ownDurations = `dist/test/${name.replace('durations', 'last-durations')}`;

/** Returns the best figure for each test file. A new one has none. */
export function knownDurations(): Durations {
  return read('test/setup/run/durations.json', committedDurations, ownDurations);
}

/** Adds measurements to `file`. Test files that did not run keep their figures. */
export function keepDurations(file: string, measured: Durations): void {
  const lines = Object.entries({ ...read(committedDurations, file), ...measured })
    .filter(([path]) => existsSync(`test/${path}`))
    .map(([path, cost]) => `  "${path}": ${JSON.stringify(cost)}`);
  writeFileSync(file, `{\n${lines.toSorted().join(',\n')}\n}\n`);
}

/** Merges the files that exist. A later one wins. */
function read(...files: readonly string[]): Durations {
  const present = files.filter((file) => existsSync(file));
  return Object.assign({}, ...present.map((file) => JSON.parse(readFileSync(file, 'utf8'))));
}
