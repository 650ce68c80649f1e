import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

import { registryEnvironment } from './process-environment.ts';

/** @returns the paths of the files that it has made */
async function release(cwd: string, ...words: string[]): Promise<string[]> {
  const args = ['scripts/release.mjs', '--as-built', ...words];
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    cwd,
    env: registryEnvironment(),
  });
  return stdout.trim().split('\n');
}

/**
 * Packs the build as `npm run release` does.
 * @param earlier the checkout of an earlier release, to pack instead
 * @returns the archive's path
 */
export async function releaseArchive(directory: string, earlier?: string): Promise<string> {
  const options = earlier === undefined ? ['--no-package'] : [];
  return (await release(earlier ?? '.', directory, ...options)).at(-1) ?? '';
}

/** Makes all files of a release. @returns the path of the package for `npm install -g` */
export async function releasePackage(directory: string): Promise<string> {
  return (await release('.', directory)).at(-2) ?? '';
}
