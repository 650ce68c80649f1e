/**
 * The release whose runs and agents today's must work with, built from this repository's history.
 */
import { execFile } from 'node:child_process';
import { access, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../worker/dev/product-cache.ts';
import { registryEnvironment } from './process-environment.ts';

const run = promisify(execFile);

/** @returns its command, `quorumshift`; builds it the first time, which takes minutes */
export async function earlierRelease(commit = 'd4c7126'): Promise<string> {
  const directory = join(productCache(process.env), 'releases', commit);
  // The last that a build writes.
  const isBuilt = await access(join(directory, 'dist', 'workflow-bundle.json')).then(
    () => true,
    () => false,
  );
  if (!isBuilt) {
    await mkdir(directory, { recursive: true });
    await run('sh', ['-c', `git archive ${commit} | tar x -C "$0"`, directory]);
    const inIt = { cwd: directory, maxBuffer: Infinity, env: registryEnvironment() };
    await run('npm', ['ci', '--no-audit', '--no-fund'], inIt);
    await run('npm', ['run', 'build'], inIt);
  }
  return join(directory, 'bin', 'quorumshift.mjs');
}
