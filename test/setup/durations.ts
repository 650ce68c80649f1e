/**
 * How long each test file took, its hooks included: in seconds, by its path under `dist/`. Vitest
 * begins with the longest.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

type Durations = Readonly<Record<string, number>>;

/** Known on a fresh clone. */
export const committedDurations = 'test/setup/durations.json';

/** Of this clone's own runs. It is complete, so it can be copied over the committed file. */
export const ownDurations = 'dist/test/durations.json';

/** Of the first of these files that knows it; a test file that is new has none. */
export function readDurations(...from: readonly string[]): Durations {
  const known = from.filter((file) => existsSync(file)).toReversed();
  return Object.assign({}, ...known.map((file) => JSON.parse(readFileSync(file, 'utf8'))));
}

/** Test files that did not run keep theirs. */
export function keepDurations(file: string, seconds: Durations): void {
  const all = Object.entries({ ...readDurations(file, committedDurations), ...seconds });
  const there = all.filter(([path]) => existsSync(path)).toSorted(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(file, `${JSON.stringify(Object.fromEntries(there), null, 2)}\n`);
}
