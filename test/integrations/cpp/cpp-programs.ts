/**
 * The C++ client's test programs, built once for each state of their sources and kept in the
 * product's cache.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../../worker/dev/product-cache.ts';
import { timeLimits } from '../../setup/time-limits.ts';

/** On a machine that is busy, with nothing in the cache. */
export const buildMs = timeLimits.journey;

/** What the programs are built from, besides integrations/cpp. */
const others = ['host/proto/storage_host.proto', 'test/integrations/cpp/build-programs.sh'];

const flavours = {
  plain: '-O1',
  address: '-O1 -g -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all',
  thread: '-O1 -g -fsanitize=thread',
} as const;

export type Flavour = keyof typeof flavours;

export interface CppPrograms {
  readonly driver: string;
  /** The program of docs/integrate/cpp-client.md. */
  readonly example: string;
}

/**
 * Returns the paths of the C++ programs, and builds them unless they are cached.
 * @throws Error with the compiler's output
 */
export async function cppPrograms(flavour: Flavour = 'plain'): Promise<CppPrograms> {
  const flags = flavours[flavour];
  const example = await documentedProgram();
  const digest = createHash('sha256').update(flags).update(example);
  for (const path of await sourceFiles()) digest.update(path).update(await readFile(path));
  const name = `cpp-${flavour}-${digest.digest('hex').slice(0, 8)}`;
  const directory = join(productCache(process.env), name);
  const programs = join(directory, 'programs');
  if (!existsSync(join(directory, 'built'))) {
    await mkdir(directory, { recursive: true });
    const source = join(directory, 'example.cc');
    await writeFile(source, example);
    // Test files that begin together wait for the first of them.
    const build = [
      join(directory, 'lock'),
      resolve('test/integrations/cpp/build-programs.sh'),
      directory,
    ];
    await run('flock', [...build, source, flags]);
  }
  return { driver: join(programs, 'store-driver'), example: join(programs, 'example') };
}

async function run(command: string, args: readonly string[]): Promise<void> {
  try {
    await promisify(execFile)(command, args, { maxBuffer: 64 * 1024 * 1024 });
  } catch (error) {
    const { stdout, stderr } = error as { stdout?: string; stderr?: string };
    throw new Error(`the C++ programs were not built:\n${stdout}\n${stderr}`, { cause: error });
  }
}

async function documentedProgram(): Promise<string> {
  const page = await readFile('docs/integrate/cpp-client.md', 'utf8');
  const program = [...page.matchAll(/```cpp\n(.*?)```/gs)].find(([, code]) =>
    code?.includes('int main'),
  )?.[1];
  if (program === undefined) throw new Error('docs/integrate/cpp-client.md has no program');
  return program;
}

/** Returns the sorted paths of the files that the programs are built from. */
async function sourceFiles(): Promise<string[]> {
  const client = await readdir('integrations/cpp', { recursive: true, withFileTypes: true });
  const files = client.filter((entry) => entry.isFile());
  return [...files.map(({ parentPath, name }) => join(parentPath, name)), ...others].toSorted(
    (a, b) => (a < b ? -1 : 1),
  );
}
