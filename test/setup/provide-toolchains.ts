/**
 * Finds, or installs, what the chosen test files need besides Node. A file names it itself, by
 * `missing('temporal')`: a run of `dist/test/storage/binding` installs no Temporal server.
 */
import { execFile } from 'node:child_process';
import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { messageOf } from '../../core/errors.ts';
import { findTemporalBinary } from '../../worker/dev/temporal-server-source.ts';
import { findCondaProgram, installCondaProgram, isCondaProgram } from './conda-programs.ts';
import { machineRoot } from './machine-root.ts';
import { findPostgres } from './postgres-server.ts';
import { findPythonProgram, installPythonProgram, isPythonProgram } from './python-programs.ts';
import { findTimeSkipping, installTimeSkipping } from './time-skipping.ts';
import {
  areRequired,
  findOnPath,
  isOnPath,
  mayBeMissing,
  toolchains,
  toolchainsIn,
  type Toolchain,
} from './toolchain.ts';

const log = (line: string) => console.log(`   ${line}`);

/**
 * Names the toolchains' programs in the environment, which the tests' processes inherit. Those that
 * are installed come at once: they mostly wait for what they download.
 */
export async function provideToolchains(
  files: readonly string[],
  options: { readonly install: boolean },
): Promise<void> {
  const needed = await neededBy(files);
  await Promise.all(needed.map((toolchain) => provide(toolchain, options)));
}

async function provide(
  toolchain: Toolchain,
  { install }: { readonly install: boolean },
): Promise<void> {
  const variable = toolchains[toolchain];
  const start = performance.now();
  try {
    const program = await programOf(toolchain, install);
    if (variable !== null) process.env[variable] = program;
  } catch (error) {
    if (variable !== null) delete process.env[variable];
    const reason = `skipped: suites that need ${toolchain}: ${messageOf(error)}`;
    if (areRequired() && !mayBeMissing(toolchain))
      throw new Error(`${reason} (an error in CI)`, { cause: error });
    console.log(reason);
  }
  const seconds = (performance.now() - start) / 1000;
  if (seconds >= 1) console.log(`== ${toolchain}: ${seconds.toFixed(1)} s`);
}

async function neededBy(files: readonly string[]): Promise<Toolchain[]> {
  const texts = await Promise.all(files.map((file) => readFile(file, 'utf8')));
  return toolchainsIn(texts.join('\n'));
}

/**
 * Finds the toolchain's program, and installs it first if that is requested and possible.
 * @throws Error saying why it cannot be had
 */
async function programOf(toolchain: Toolchain, install: boolean): Promise<string> {
  const { env } = process;
  if (toolchain === 'temporal') return (await findTemporalBinary({ env, install, log })).binary;
  if (isPythonProgram(toolchain)) {
    if (install) await installPythonProgram(toolchain, env);
    return there(findPythonProgram(toolchain, env));
  }
  if (toolchain === 'time-skipping') {
    if (install) await installTimeSkipping(env);
    return there(findTimeSkipping(env));
  }
  if (isCondaProgram(toolchain)) {
    if (install) await installCondaProgram(toolchain, env);
    return there(findCondaProgram(toolchain, env));
  }
  if (toolchain === 'postgres') return there(findPostgres());
  if (toolchain === 'machines') return machineRoot(env, install);
  if (toolchain === 'braft') return findBraft();
  if (toolchain === 'openbao') return there(env[toolchains.openbao] ?? findOnPath('bao') ?? null);
  if (toolchain === 'cpp') return findCppTools();
  return there(isOnPath(toolchain) ? toolchain : null);
}

/**
 * Checks for what the C++ client needs: CMake, with protobuf, libnghttp2, RocksDB and liblz4.
 * Returns the command for CMake.
 */
async function findCppTools(): Promise<string> {
  const programs = ['cmake', 'c++', 'protoc', 'pkg-config'].filter((name) => !isOnPath(name));
  if (programs.length > 0) throw new Error(`not on PATH: ${programs.join(', ')}`);
  await promisify(execFile)('pkg-config', [
    '--exists',
    '--print-errors',
    'protobuf',
    'libnghttp2',
    'rocksdb',
    'liblz4',
  ]);
  return 'cmake';
}

/**
 * Returns braft's directory from `BRAFT_ROOT`. No package source has braft, so the tests never
 * install it.
 */
async function findBraft(): Promise<string> {
  await findCppTools();
  const root = process.env['BRAFT_ROOT'];
  if (root === undefined) throw new Error('BRAFT_ROOT names no directory with braft and brpc');
  await access(join(root, 'include/braft/storage.h'));
  return root;
}

function there(program: string | null): string {
  if (program === null) throw new Error('it is not here');
  return program;
}
