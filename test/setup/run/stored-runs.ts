/** Where `--all` stores its results: in the cache, by commit and seed, for every clone. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';

import { productCache } from '../../../worker/dev/product-cache.ts';

/** Returns the directory for the checkout's commit, or null if its files differ from any commit. */
export function runsOfCommit(checkout: string, env: NodeJS.ProcessEnv): string | null {
  const git = (...args: string[]): string | null => {
    const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8' });
    return status === 0 ? stdout.trim() : null;
  };
  const commit = git('rev-parse', 'HEAD');
  if (commit === null || git('status', '--porcelain') !== '') return null;
  const directory = join(productCache(env), 'test-results', commit);
  mkdirSync(directory, { recursive: true });
  return directory;
}

export function resultsOfSeed(runs: string, seed: string): string {
  return join(runs, `${seed}.jsonl`);
}

/** Returns the seed of the run that stored a result last. */
export function lastSeed(runs: string): string | undefined {
  const changedMs = (name: string): number => statSync(join(runs, name)).mtimeMs;
  const [last] = readdirSync(runs).toSorted((a, b) => changedMs(b) - changedMs(a));
  return last === undefined ? undefined : basename(last, '.jsonl');
}
