/**
 * Packs the agent for one platform: Node, the packages that an agent loads, and the product's
 * modules. The first two are large and rarely change, so their archive is cached, and a second
 * archive follows it in the same stream.
 */
import { createHash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import type { Log } from '../core/log.ts';
import { productCache } from '../worker/dev/product-cache.ts';
import { gzipLevel } from './parallel-gzip.ts';
import {
  agentPackages,
  manifestOf,
  unusedFiles,
  type AgentPackages,
} from './runtime/agent-packages.ts';
import { installation, ownRuntime, type AgentRuntime } from './runtime/agent-runtime.ts';
import { filesAt, packArchive, unpackArchive, type ArchivedFile } from './runtime/archives.ts';
import { writeCachedFile } from './runtime/cached-file.ts';
import { lockedArchive, specOf } from './runtime/locked-packages.ts';
import { uploadNeeds, type UploadNeeds } from './upload-needs.ts';

export interface Upload {
  readonly bytes: Buffer;
  readonly digest: string;
  readonly needs: UploadNeeds;
  /** Absent only in an upload that was not packed here. */
  readonly contents?: UploadContents;
}

/** What the plan says of an upload. */
export interface UploadContents {
  readonly runtime: AgentRuntime;
  /** The packages that came from npm's registry, as `name@version`. */
  readonly fetched: readonly string[];
}

const layers =
  'activities cli client commands control core host install remote schemas storage worker workflows';

const sha256 = (data: Buffer | string) => createHash('sha256').update(data).digest('hex');

/** @throws RuntimeUnavailable if a native package is neither installed nor to be had */
export async function packUpload(say: Log, runtime: AgentRuntime = ownRuntime()): Promise<Upload> {
  const packages = agentPackages(runtime);
  const archives = [
    await runtimeArchive(runtime, { packages, say }),
    await packArchive(ownFiles()),
  ];
  const bytes = Buffer.concat(archives);
  const needs = await uploadNeeds(archives, runtime);
  const fetched = [...packages.absent.values()].map(specOf);
  return { bytes, digest: sha256(bytes), needs, contents: { runtime, fetched } };
}

function ownFiles(): ArchivedFile[] {
  const read = (name: string, isWanted: (below: string) => boolean): ArchivedFile[] =>
    existsSync(join(installation, name))
      ? filesAt(join(installation, name), { name, isWanted })
      : [];
  const modules = layers.split(' ').map((layer) => `dist/${layer}`);
  return ['package.json', 'bin/quorumshift.mjs', 'examples/systemd', ...modules].flatMap((name) =>
    read(name, (below) => !/\.(map|ts)$/.test(below)),
  );
}

async function runtimeArchive(
  runtime: AgentRuntime,
  { packages, say }: { readonly packages: AgentPackages; readonly say: Log },
): Promise<Buffer> {
  const { installed, absent } = packages;
  const unused = unusedFiles(runtime);
  const key = JSON.stringify([
    statSync(runtime.node).size,
    runtime.source ?? process.versions,
    unused.source,
    gzipLevel,
    [...installed].map(([place, directory]) => [place, manifestOf(directory).version]),
    [...absent],
  ]);
  const file = join(productCache(process.env), 'uploads', `${sha256(key).slice(0, 16)}.tar.gz`);
  if (existsSync(file)) return readFile(file);
  const isWanted = (below: string): boolean => !unused.test(below);
  const files: ArchivedFile[] = [];
  for (const [place, locked] of absent) {
    const found = await unpackArchive(await lockedArchive(locked, { env: process.env, say }));
    for (const one of found)
      if (isWanted(one.name)) files.push({ ...one, name: join(place, one.name) });
  }
  say('packing the agent, which only the first run has to do');
  files.push({ name: 'bin/node', bytes: await readFile(runtime.node), isExecutable: true });
  for (const [name, directory] of installed) files.push(...filesAt(directory, { name, isWanted }));
  const bytes = await packArchive(files);
  await writeCachedFile(file, bytes);
  return bytes;
}
