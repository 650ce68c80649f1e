import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

import { registryEnvironment } from './process-environment.ts';

/** Packs the build in `cwd` as `npm run release` does. @returns the archive's path */
export async function releaseArchive(directory: string, cwd = '.'): Promise<string> {
  const args = ['scripts/release.mjs', directory, '--as-built'];
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    cwd,
    env: registryEnvironment(),
  });
  return stdout.trim().split('\n').at(-1) ?? '';
}
