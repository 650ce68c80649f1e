/**
 * Installs a pinned version of the Temporal command line program if the machine has none. Each
 * method returns null if the program is at `target`, and otherwise a description of the failure.
 * The program appears there by an atomic rename, so concurrent installations do no harm.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';

import { unpackTar } from 'modern-tar/fs';

import type { Log } from '../../core/log.ts';
import { runTool } from '../../storage/os/run-command.ts';
import { download, silenceMs } from './download.ts';

/** The newest version that `go install` can build; newer ones have replace directives. */
const temporalCliVersion = 'v1.5.1';

/** The SHA-256 of that release's archives. micromamba and Go check their downloads themselves. */
const archiveDigests: Readonly<Record<string, string>> = {
  'linux-amd64': 'ddc95e08b0b076efd4ea9733a3f488eb7d2be875f8834e616cd2a37358b4852d',
  'linux-arm64': 'bd1b0db9f18b051026de8bf6cc1505f2510f14bbb7a8b9a4a91fff46c77454f5',
  'darwin-amd64': 'bbb73e2a31135abe50a1f1cdb35030c42961df618e8ce9c60ae89f201540c5d9',
  'darwin-arm64': 'cca01b7ea35ad56e2a328d9ae596bf716bd22313ef63c7a761c88354457c2415',
};

/** The build of conda-forge, one file that needs no library. */
const condaPackage = 'temporalio-cli=1.7.0';

/** For the channel's index and 50 MB. */
const condaMs = 180_000;

/** Time between two lines of progress. */
const progressMs = 5_000;

/** The size limit for the description of a download. The real one is about 200 bytes. */
const maxDescriptionBytes = 16 * 1024;

/** The real archive has about 40 MB. */
const maxArchiveBytes = 2 ** 29;

export interface InstallOptions {
  /** Where the program is to be. */
  readonly target: string;
  readonly env: NodeJS.ProcessEnv;
  readonly log: Log;
}

/**
 * Downloads from Temporal's site, the one that its SDKs use: it describes the archive for this
 * platform, then the archive is fetched. `QUORUMSHIFT_TEMPORAL_SITE` names a mirror of it.
 */
export async function downloadTemporal(options: InstallOptions): Promise<string | null> {
  const site = options.env['QUORUMSHIFT_TEMPORAL_SITE'] ?? 'https://temporal.download';
  const platform = process.platform;
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
  const url = `${site}/cli/${temporalCliVersion}?platform=${platform}&arch=${architecture}`;
  options.log(`downloading the Temporal server: ${url}`);
  return installBy(options, async (directory) => {
    const { archiveUrl, fileToExtract } = await describeDownload(url, options);
    const bytes = await download(archiveUrl, { ...options, maxBytes: maxArchiveBytes });
    const digest = createHash('sha256').update(bytes).digest('hex');
    const expected =
      options.env['QUORUMSHIFT_TEMPORAL_SHA256'] ?? archiveDigests[`${platform}-${architecture}`];
    if (digest !== expected?.toLowerCase())
      throw new Error(
        `${archiveUrl} has the SHA-256 ${digest}, which is not that of ${temporalCliVersion} or QUORUMSHIFT_TEMPORAL_SHA256`,
      );
    const filter = ({ name }: { name: string }): boolean => name === fileToExtract;
    await pipeline([bytes], createGunzip(), unpackTar(directory, { filter }));
    return join(directory, fileToExtract);
  });
}

/**
 * Installs conda-forge's build if micromamba is available. This takes seconds, and Go takes
 * minutes.
 */
export async function condaInstallTemporal(options: InstallOptions): Promise<string | null> {
  const { env, log } = options;
  log(`fetching the Temporal server from conda-forge: micromamba create ${condaPackage}`);
  return installBy(options, async (directory) => {
    const prefix = join(directory, 'environment');
    const from = ['--override-channels', '--channel', 'conda-forge'];
    // With its own root prefix, micromamba keeps no second copy.
    const to = ['--root-prefix', join(directory, 'root'), '--prefix', prefix, '--always-copy'];
    await runTool('micromamba', ['create', '--yes', ...from, ...to, condaPackage], {
      timeout: condaMs,
      env,
    });
    return join(prefix, 'bin', 'temporal');
  });
}

/** Builds with the Go toolchain, if there is one: 2.5 minutes on 2 cores. */
export async function goInstallTemporal(options: InstallOptions): Promise<string | null> {
  const module = `github.com/temporalio/cli@${temporalCliVersion}`;
  const { env, log } = options;
  log(`building the Temporal server: go install ${module}`);
  return installBy(options, async (directory) => {
    // Answers as soon as the module proxy does, or from Go's own cache.
    await runTool('go', ['list', '-m', module], {
      cwd: directory,
      timeout: silenceMs,
      env,
    });
    const target = module.replace('@', '/cmd/temporal@');
    await goInstall({ target, env: { ...env, GOBIN: directory }, log });
    return join(directory, 'temporal');
  });
}

/** Runs `make` in a scratch directory beside the target and moves its output to the target. */
async function installBy(
  options: InstallOptions,
  make: (directory: string) => Promise<string>,
): Promise<string | null> {
  await mkdir(dirname(options.target), { recursive: true });
  const directory = await mkdtemp(join(dirname(options.target), '.incoming-'));
  try {
    await rename(await make(directory), options.target);
    return null;
  } catch (error) {
    return reasonOf(error);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if ('code' in error && error.code === 'ENOENT') return `not possible: ${error.message}`;
  if ('killed' in error && error.killed === true) return 'no answer in time';
  const cause = error.cause instanceof Error ? ` (${error.cause.message})` : '';
  return `${error.message.trim().split('\n').slice(-1)[0]}${cause}`;
}

interface DownloadDescription {
  readonly archiveUrl: string;
  readonly fileToExtract: string;
}

async function describeDownload(
  url: string,
  options: InstallOptions,
): Promise<DownloadDescription> {
  const text = await download(url, { ...options, maxBytes: maxDescriptionBytes });
  const answer: unknown = JSON.parse(text.toString('utf8'));
  if (!isDescription(answer)) throw new Error(`${url} does not describe a .tar.gz archive`);
  return answer;
}

function isDescription(value: unknown): value is DownloadDescription {
  if (typeof value !== 'object' || value === null) return false;
  if (!('archiveUrl' in value) || !('fileToExtract' in value)) return false;
  const { archiveUrl, fileToExtract } = value;
  if (typeof archiveUrl !== 'string' || typeof fileToExtract !== 'string') return false;
  return archiveUrl.endsWith('.tar.gz') && /^[\w.]+$/.test(fileToExtract);
}

async function goInstall(options: {
  readonly target: string;
  readonly env: NodeJS.ProcessEnv;
  readonly log: Log;
}): Promise<void> {
  const { target, env, log } = options;
  const child = spawn('go', ['install', '-v', target], {
    env,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const start = performance.now();
  let lines = 0;
  let last = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    const parts = text.split('\n').filter((line) => line !== '');
    lines += parts.length;
    last = parts.at(-1) ?? last;
  });
  const timer = setInterval(() => {
    const seconds = Math.round((performance.now() - start) / 1000);
    log(`go install … ${seconds} s, ${lines} modules and packages, now ${last}`);
  }, progressMs);
  try {
    await new Promise<void>((built, failed) => {
      child.once('error', failed);
      child.once('close', (code) => {
        if (code === 0) built();
        else failed(new Error(`go install ended with ${code}: ${last}`));
      });
    });
  } finally {
    clearInterval(timer);
  }
}
