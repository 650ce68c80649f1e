/**
 * Where this machine's Temporal server comes from. The first source that works is used:
 *
 * 1. `TEMPORAL_ADDRESS`, or a Temporal profile with an address: a server that runs already;
 * 2. the program that `QUORUMSHIFT_TEMPORAL_BIN` names;
 * 3. `temporal` on PATH;
 * 4. `bin/temporal` in the product's cache folder;
 * 5. Temporal's own download site, into that folder;
 * 6. conda-forge, by `micromamba`, into that folder;
 * 7. `go install`, into that folder.
 *
 * The launchers in scripts/ and `quorumshift dev` share this one implementation.
 */
import { accessSync, constants } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

import { loadClientConfigProfile } from '@temporalio/envconfig';

import { fail, messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { runTool } from '../../storage/os/run-command.ts';
import { installationTurn } from './install-lock.ts';
import { productCache } from './product-cache.ts';
import { condaInstallTemporal, downloadTemporal, goInstallTemporal } from './temporal-binary.ts';

/** A server that somebody else runs. */
export interface ExternalServer {
  readonly kind: 'external';
  /** `host:port` of its frontend. */
  readonly address: string;
  readonly foundBy: string;
}

/** A program that can start a development server here. */
export interface ServerBinary {
  readonly kind: 'binary';
  readonly binary: string;
  /** The version of the server inside it. A database file belongs to one server version. */
  readonly serverVersion: string;
  readonly foundBy: string;
}

export interface ResolveOptions {
  readonly env: NodeJS.ProcessEnv;
  /**
   * Whether a server that runs already may be used. Tests never do: they start and kill their own.
   */
  readonly external: boolean;
  /** Whether to download or build one when none is found. */
  readonly install: boolean;
  /** Receives progress messages for people. */
  readonly log: Log;
  /** How long a program may take to print its version. */
  readonly versionSeconds?: number;
}

/** Printing the version takes milliseconds, once a busy machine has loaded the program's 100 MB. */
const usualVersionSeconds = 120;
const slowMs = 10_000;

/**
 * The first usable server, in the order above.
 * @throws `temporal.no-server` naming what was tried; `config.invalid` for an unreadable profile
 */
export async function resolveTemporalServer(
  options: ResolveOptions,
): Promise<ExternalServer | ServerBinary> {
  if (options.external) {
    const address = configuredAddress(options.env);
    if (address !== null) return address;
  }
  return findTemporalBinary(options);
}

/**
 * The first usable program, in the order above, never a server that runs already.
 * @throws `temporal.no-server`
 */
export async function findTemporalBinary(
  options: Omit<ResolveOptions, 'external'>,
): Promise<ServerBinary> {
  const { env, install, log } = options;
  const tried: string[] = [];
  for (const { foundBy, path } of present(env)) {
    const found = await probe(path, foundBy, options);
    if (typeof found !== 'string') return found;
    tried.push(found);
    log(found);
  }
  if (install) {
    const found = await installTemporal({ env, log, tried });
    if (found !== null) return found;
  }
  throw fail('temporal.no-server', {
    tried: tried.join('; ') || 'none is on PATH or in the cache',
  });
}

/** Returns null on failure, and `tried` gives the reasons. */
async function installTemporal({
  env,
  log,
  tried,
}: Pick<ResolveOptions, 'env' | 'log'> & {
  readonly tried: string[];
}): Promise<ServerBinary | null> {
  const target = join(productCache(env), 'bin', 'temporal');
  const turn = await installationTurn(dirname(target), log);
  try {
    const left = executable(target)
      ? await probe(target, 'installed by another process', { log })
      : '';
    if (typeof left !== 'string') return left;
    for (const installer of [downloadTemporal, condaInstallTemporal, goInstallTemporal]) {
      const problem = await installer({ target, env, log });
      const found = problem ?? (await probe(target, `installed to ${target}`, { log }));
      if (typeof found !== 'string') return found;
      tried.push(found);
      log(found);
    }
    return null;
  } finally {
    await turn?.release();
  }
}

function configuredAddress(env: NodeJS.ProcessEnv): ExternalServer | null {
  const given = Object.entries(env).filter(
    (pair): pair is [string, string] => pair[1] !== undefined,
  );
  try {
    const profile = loadClientConfigProfile({ overrideEnvVars: Object.fromEntries(given) });
    if (profile.address === undefined) return null;
    const foundBy = env['TEMPORAL_ADDRESS'] === undefined ? 'Temporal profile' : 'TEMPORAL_ADDRESS';
    return { kind: 'external', address: profile.address, foundBy };
  } catch (cause) {
    const reason = messageOf(cause);
    const file = env['TEMPORAL_CONFIG_FILE'] ?? 'temporal.toml';
    throw fail('config.invalid', { file, reason }, { cause });
  }
}

/**
 * Lists the `temporal` programs that are present. A program that the environment names is tried
 * even when absent, so that the error says so.
 */
function present(env: NodeJS.ProcessEnv): { foundBy: string; path: string }[] {
  const named = env['QUORUMSHIFT_TEMPORAL_BIN'];
  const onPath = (env['PATH'] ?? '')
    .split(delimiter)
    .filter((directory) => directory !== '')
    .map((directory) => join(directory, 'temporal'));
  const cached = join(productCache(env), 'bin', 'temporal');
  return [
    ...(named === undefined ? [] : [{ foundBy: 'QUORUMSHIFT_TEMPORAL_BIN', path: named }]),
    ...onPath.filter(executable).map((path) => ({ foundBy: 'PATH', path })),
    ...[cached].filter(executable).map((path) => ({ foundBy: 'cache folder', path })),
  ];
}

function executable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * The program's server version, or a description of its problem.
 * @throws `temporal.no-server` if it is too slow, because another one would be no faster
 */
async function probe(
  path: string,
  foundBy: string,
  { log, versionSeconds = usualVersionSeconds }: Pick<ResolveOptions, 'log' | 'versionSeconds'>,
): Promise<ServerBinary | string> {
  const slow = setTimeout(() => log(`still waiting for "${path} --version"`), slowMs);
  try {
    const { stdout } = await runTool(path, ['--version'], { timeout: versionSeconds * 1000 });
    const serverVersion = serverVersionOf(stdout);
    if (serverVersion === null) return `${path} (${foundBy}) printed "${stdout.trim()}"`;
    return { kind: 'binary', binary: path, serverVersion, foundBy };
  } catch (error) {
    const { killed, code } = error as { killed?: boolean; code?: unknown };
    if (killed === true && typeof code !== 'string') {
      const tried = `${path} (${foundBy}) has not printed its version within ${versionSeconds} s; if this machine is busy, try again later, and otherwise remove that program`;
      throw fail('temporal.no-server', { tried }, { cause: error });
    }
    const reason = error instanceof Error ? error.message.split('\n')[0] : String(error);
    return `${path} (${foundBy}) does not run: ${reason}`;
  } finally {
    clearTimeout(slow);
  }
}

/**
 * The server's version in the answer to `temporal --version`. One built by `go install` has no
 * version of its own: `temporal version 0.0.0-DEV (Server 1.29.1, UI 2.42.1)`.
 */
export function serverVersionOf(answer: string): string | null {
  return /^temporal version \S+ \(Server (\d+\.\d+\.\d+)/m.exec(answer)?.[1] ?? null;
}
