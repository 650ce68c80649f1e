/** Earlier releases, built from this repository's history. */
import { execFile } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../worker/dev/product-cache.ts';
import { registryEnvironment } from './process-environment.ts';

const run = promisify(execFile);

/** By commit, the releases whose open runs are handed over in tests. The previous one is first. */
export const releases = {
  d4cdd9c: '0.16.0',
  '952c719': '0.15.0',
  c980ecb: '0.14.1',
  '30e71aa': '0.11.0',
  '0764423': '0.6.0',
  d4c7126: '0.1.0',
} as const;

export type Release = keyof typeof releases;

/** Takes a commit and its directory. A build writes the workflow bundle after the compiled code. */
const buildOnce = `
  if [ -e "$2/dist/workflow-bundle.json" ]; then exit; fi
  git archive "$1" | tar x -C "$2"
  cd "$2"
  npm ci --no-audit --no-fund
  npm run build`;

/**
 * Builds the release at the first call, which takes minutes.
 * @returns the path of its `quorumshift` command
 */
export async function earlierRelease(commit: string): Promise<string> {
  const directory = join(productCache(process.env), 'releases', commit);
  await mkdir(directory, { recursive: true });
  // Test files that run side by side need the same releases.
  await run('flock', [directory, 'sh', '-ec', buildOnce, 'build', commit, directory], {
    maxBuffer: Infinity,
    env: registryEnvironment(),
  });
  return join(directory, 'bin', 'quorumshift.mjs');
}
