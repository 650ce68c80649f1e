import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { expect } from 'vitest';

import { program, runCli } from './run-cli.ts';

/** URLs of the modules that the command loads: most of a short command's time is loading. */
export async function modulesOf(
  args: readonly string[],
  given: NodeJS.ProcessEnv = {},
  entry = program,
): Promise<string[]> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-loaded-'));
  const file = join(directory, 'modules');
  const hook = new URL('log-loaded-modules.js', import.meta.url).href;
  try {
    const env = { ...given, NODE_OPTIONS: `--import=${hook}`, LOADED_MODULES: file };
    await runCli(args, { env, entry });
    return (await readFile(file, 'utf8')).split('\n');
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** The packages that the command loads; without its bundle, which has some of them inside. */
export async function packagesOf(
  args: readonly string[],
  given: NodeJS.ProcessEnv = {},
): Promise<string[]> {
  const urls = await modulesOf(args, given, resolve('dist/cli/main.js'));
  expect(urls.join('\n')).toContain('/dist/cli/main.js');
  const names = urls.map((url) => /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(url)?.[1]);
  return [...new Set(names.filter((name) => name !== undefined))].toSorted();
}
