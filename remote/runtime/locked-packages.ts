/**
 * Native packages of another platform. npm fetches them, so that the site's registry and
 * credentials apply. It only copies each archive, and so runs no script.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { runTool } from '../../storage/os/run-command.ts';
import { shownUrl } from '../../worker/dev/download.ts';
import { productCache } from '../../worker/dev/product-cache.ts';
import { installation, RuntimeUnavailable } from './agent-runtime.ts';
import { writeCachedFile } from './cached-file.ts';

/** The lockfile's entry of a package that is for certain platforms. */
export interface LockedPackage {
  readonly name: string;
  readonly version: string;
  /** `sha512-` and the hash of its archive in base64. */
  readonly integrity: string;
  readonly os: readonly string[];
  readonly cpu: readonly string[];
}

interface Sources {
  readonly env: NodeJS.ProcessEnv;
  readonly say: Log;
}

/** npm itself would try an unreachable registry for over a minute, and a silent one for 15. */
const npmOptions = ['--ignore-scripts', '--fetch-retries=0', '--fetch-timeout=120000'];

/** The build copies them from the lockfile, which npm does not pack. */
export function lockedPackages(): LockedPackage[] {
  const file = join(installation, 'dist', 'platform-packages.json');
  return JSON.parse(readFileSync(file, 'utf8')) as LockedPackage[];
}

export const specOf = ({ name, version }: LockedPackage): string => `${name}@${version}`;

/** Returns its archive, from the cache if that has it. @throws RuntimeUnavailable */
export async function lockedArchive(locked: LockedPackage, sources: Sources): Promise<Buffer> {
  const file = join(productCache(sources.env), 'packages', `${specOf(locked)}.tgz`);
  const cached = await readFile(file).catch(() => null);
  if (cached !== null && integrityOf(cached) === locked.integrity) return cached;
  const bytes = await fetched(locked, sources).catch((cause: unknown) => {
    throw unavailable(locked, `npm cannot get it: ${npmWords(cause)}`);
  });
  if (integrityOf(bytes) !== locked.integrity)
    throw unavailable(
      locked,
      `npm got an archive with the hash ${integrityOf(bytes)}, and the lockfile has ${locked.integrity}`,
    );
  await writeCachedFile(file, bytes);
  return bytes;
}

function unavailable(locked: LockedPackage, reason: string): RuntimeUnavailable {
  return new RuntimeUnavailable(
    `it needs the package ${specOf(locked)}, but ${reason}; name a working registry in npm_config_registry, or install the release's package, which includes it`,
  );
}

async function fetched(locked: LockedPackage, { env, say }: Sources): Promise<Buffer> {
  const npm = (...args: string[]): Promise<{ stdout: string }> =>
    runTool('npm', [...args, '--no-update-notifier'], { cwd: installation, env });
  // npm does not print a setting that has a password.
  const { stdout } = await npm('config', 'get', 'registry').catch(() => ({ stdout: '' }));
  say(`downloading ${specOf(locked)} with npm, from ${shownUrl(stdout.trim()) || 'its registry'}`);
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-package-'));
  try {
    await npm('pack', specOf(locked), ...npmOptions, '--pack-destination', directory);
    const [name = ''] = await readdir(directory);
    return await readFile(join(directory, name));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function integrityOf(bytes: Buffer): string {
  return `sha512-${createHash('sha512').update(bytes).digest('base64')}`;
}

/** The first sentence of npm's error, which follows its codes. */
function npmWords(error: unknown): string {
  const { stderr = '', code } = error as { stderr?: string; code?: unknown };
  if (code === 'ENOENT') return 'npm is not on PATH';
  const lines = stderr.match(/(?<=^npm (error|ERR!) )(?!code |errno |syscall ).+/gm);
  return lines?.[0] ?? messageOf(error);
}
