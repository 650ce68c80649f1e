/**
 * The official build of this process's Node version, for Linux. It is checked against the
 * `SHASUMS256.txt` beside its archive, as nvm does, and only its `node` is cached.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';

import { fail, messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { download, shownUrl } from '../../worker/dev/download.ts';
import { productCache } from '../../worker/dev/product-cache.ts';
import {
  architectures,
  RuntimeUnavailable,
  type AgentRuntime,
  type KnownArchitecture,
} from './agent-runtime.ts';
import { bufferOf, unpackArchive } from './archives.ts';
import { writeCachedFile } from './cached-file.ts';
import { elfNeedsOf } from './elf-needs.ts';

export interface NodeSources {
  readonly env: NodeJS.ProcessEnv;
  readonly say: Log;
  /** Files that replace the download. */
  readonly nodeArchives?: readonly string[] | undefined;
}

interface Archive {
  readonly bytes: Buffer;
  /** For messages and the plan. */
  readonly source: string;
  /** The text of `SHASUMS256.txt`; null if a given file has none beside it. */
  readonly sums: string | null;
}

const officialSite = 'https://nodejs.org/dist';
const sumsName = 'SHASUMS256.txt';

/** An archive has about 50 MB, and the list of hashes 5 kB. */
const [maxArchiveBytes, maxSumsBytes] = [2 ** 29, 2 ** 20];

const buildName = (arch: string): string => `node-${process.version}-linux-${arch}`;
const archiveName = (arch: string): string => `${buildName(arch)}.tar.gz`;

/** @throws `usage.invalid` for a file that no server could use */
export function requireNodeArchives(files: readonly string[] = []): void {
  const names = architectures.map(({ arch }) => archiveName(arch));
  for (const file of files) {
    const reason = !names.includes(basename(file))
      ? `--node-archive must be a file named ${names.join(' or ')}, from ${officialSite}/${process.version}/`
      : !existsSync(file) && `--node-archive names ${file}, which does not exist`;
    if (reason !== false) throw fail('usage.invalid', { reason });
  }
}

/** @throws RuntimeUnavailable */
export async function officialNode(
  architecture: KnownArchitecture,
  sources: NodeSources,
): Promise<AgentRuntime> {
  const { arch, machine } = architecture;
  const node = join(productCache(sources.env), 'node', buildName(arch));
  const note = `${node}.source`;
  const given = givenArchive(sources, arch);
  if (given !== undefined || !existsSync(node) || !existsSync(note)) {
    try {
      const archive = await (given === undefined ? downloaded(arch, sources) : read(given));
      await writeCachedFile(node, await nodeIn(archive, architecture));
      const checked = archive.sums === null ? `without a ${sumsName} to check it` : 'checked';
      await writeCachedFile(note, `${archive.source} (SHA-256 ${sha256(archive)}, ${checked})`);
    } catch (cause) {
      const remedy =
        given === undefined
          ? `name a working mirror in NODEJS_ORG_MIRROR or a proxy in HTTPS_PROXY, or give ${archiveName(arch)} with --node-archive`
          : `download it again from ${officialSite}/${process.version}/`;
      throw new RuntimeUnavailable(
        `it needs Node ${process.version} for Linux ${machine}, but ${messageOf(cause)}; ${remedy}`,
        { cause },
      );
    }
  }
  return { arch, machine, node, source: await readFile(note, 'utf8') };
}

/** Drops a Node that has not worked on a server from the cache. @returns the remedy */
export async function rejectNode({ arch, node, source }: AgentRuntime): Promise<string> {
  const archive = `give ${archiveName(arch)} from ${officialSite}/${process.version}/ with --node-archive`;
  if (source === undefined) return `it is this machine's ${node}, so ${archive}`;
  await rm(node, { force: true });
  return `it is from ${source}, so name another mirror in NODEJS_ORG_MIRROR, or ${archive}`;
}

export function givenArchive({ nodeArchives }: NodeSources, arch: string): string | undefined {
  return nodeArchives?.find((file) => basename(file) === archiveName(arch));
}

async function downloaded(arch: string, { env, say }: NodeSources): Promise<Archive> {
  const mirror = env['NODEJS_ORG_MIRROR'] || env['NVM_NODEJS_ORG_MIRROR'] || officialSite;
  const directory = `${mirror.replace(/\/+$/, '')}/${process.version}`;
  const url = `${directory}/${archiveName(arch)}`;
  say(`downloading Node for the agent: ${shownUrl(url)}`);
  const options = { env, log: say };
  const sums = await download(`${directory}/${sumsName}`, { ...options, maxBytes: maxSumsBytes });
  const bytes = await download(url, { ...options, maxBytes: maxArchiveBytes });
  return { bytes, source: shownUrl(url), sums: sums.toString() };
}

async function read(file: string): Promise<Archive> {
  const list = join(dirname(file), sumsName);
  const sums = existsSync(list) ? await readFile(list, 'utf8') : null;
  return { bytes: await readFile(file), source: resolve(file), sums };
}

const sha256 = ({ bytes }: Archive): string => createHash('sha256').update(bytes).digest('hex');

async function nodeIn(archive: Archive, { arch, elfMachine }: KnownArchitecture): Promise<Buffer> {
  const { source, sums } = archive;
  const lines = sums?.split('\n').map((line) => line.trim().split(/\s+/));
  const [listed] = lines?.find(([, name]) => name === archiveName(arch)) ?? [];
  if (sums !== null && listed !== sha256(archive))
    throw new Error(
      `${source} has the SHA-256 ${sha256(archive)}, and the ${sumsName} beside it has ${listed ?? 'none for it'}`,
    );
  const path = `${buildName(arch)}/bin/node`;
  const [file] = await unpackArchive(archive.bytes, (name) => name === path).catch(
    (cause: unknown) => {
      throw new Error(`${source} cannot be unpacked: ${messageOf(cause)}`, { cause });
    },
  );
  const node = file && bufferOf(file.bytes);
  if (node === undefined || elfNeedsOf(node).machine !== elfMachine)
    throw new Error(`${source} has no ${path} for that architecture`);
  return node;
}
