/**
 * Packs the agent from this installation: Node, the packages that an agent loads, and the product's
 * modules. The first two are large and rarely change, so their archive is cached, and a second
 * archive follows it in the same stream.
 */
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { machine } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

import type { Log } from '../core/log.ts';
import { runTool } from '../storage/os/run-command.ts';
import { productCache } from '../worker/dev/product-cache.ts';
import { gzipLevel, parallelGzip } from './parallel-gzip.ts';
import { uploadNeeds, type UploadNeeds } from './upload-needs.ts';

export interface Upload {
  readonly bytes: Buffer;
  readonly digest: string;
  readonly needs: UploadNeeds;
}

const root = fileURLToPath(new URL('../../', import.meta.url));

const layers =
  'activities cli client commands control core host install native remote schemas storage worker workflows';

/** The API, the control store, the bundler of workflows, and types. */
const unusedPackages =
  /fastify|^(pg|light-my-request|webpack|memfs|unionfs|node-gyp)$|-loader$|^@(swc|types)\/|-musl$/;

/** Sources, and the binaries of other platforms. */
const unusedFiles = new RegExp(
  String.raw`^(node_modules|deps|sdk-core)$|\.(map|[cm]?ts)$|^releases/(?!${machine()}-unknown-linux)|^prebuilds/(?!linux-${process.arch})`,
);

const sha256 = (data: Buffer | string) => createHash('sha256').update(data).digest('hex');

export async function packUpload(say: Log): Promise<Upload> {
  const modules = layers.split(' ').map((layer) => `dist/${layer}`);
  const own = [
    'package.json',
    'bin/quorumshift.mjs',
    'examples/systemd',
    ...modules.filter((path) => existsSync(join(root, path))),
  ];
  const archives = await Promise.all([runtimeArchive(say), archive(root, own)]);
  const bytes = Buffer.concat(archives);
  const needs = await uploadNeeds(archives, join(root, 'dist/native'));
  return { bytes, digest: sha256(bytes), needs };
}

/** Packs the paths into a gzipped tar archive. The same files give the same bytes. */
async function archive(directory: string, paths: readonly string[]): Promise<Buffer> {
  const fixed = ['--sort=name', '--mtime=2020-01-01Z', '--owner=0', '--group=0', '--numeric-owner'];
  const args = ['-chf', '-', '-C', directory, '--exclude=*.map', '--exclude=*.ts', ...fixed];
  const options = { encoding: 'buffer', maxBuffer: Infinity } as const;
  return parallelGzip((await runTool('tar', [...args, ...paths], options)).stdout);
}

async function runtimeArchive(say: Log): Promise<Buffer> {
  const packages = [...placePackages()];
  const versions = packages.map(([place, directory]) => [place, manifestOf(directory).version]);
  const key = JSON.stringify([
    statSync(process.execPath).size,
    process.arch,
    process.versions,
    unusedFiles.source,
    gzipLevel,
    versions,
  ]);
  const file = join(productCache(process.env), 'uploads', `${sha256(key).slice(0, 16)}.tar.gz`);
  if (existsSync(file)) return readFile(file);
  say('packing the agent, which only the first run has to do');
  await mkdir(dirname(file), { recursive: true });
  const staging = await mkdtemp(`${file}.`);
  try {
    cpSync(process.execPath, join(staging, 'bin/node'));
    for (const [place, directory] of packages) {
      const filter = (path: string) => !unusedFiles.test(relative(directory, path));
      cpSync(directory, join(staging, place), { recursive: true, filter });
    }
    const bytes = await archive(staging, ['bin', 'node_modules']);
    await writeFile(join(staging, 'archive'), bytes, { flush: true });
    await rename(join(staging, 'archive'), file);
    return bytes;
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

function manifestOf(directory: string) {
  type Needs = 'dependencies' | 'optionalDependencies' | 'peerDependencies';
  const text = readFileSync(join(directory, 'package.json'), 'utf8');
  return JSON.parse(text) as { version: string } & Partial<Record<Needs, object>>;
}

/** The directory of each package by its place in the upload, however it was installed here. */
function placePackages(): Map<string, string> {
  const placed = new Map([['.', root]]);
  for (const [place, directory] of placed) {
    const { dependencies, optionalDependencies, peerDependencies } = manifestOf(directory);
    const names = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies });
    const searched = createRequire(join(directory, 'package.json')).resolve.paths('any') ?? [];
    for (const name of names.filter((one) => !unusedPackages.test(one))) {
      const found = searched.map((path) => join(path, name)).find((path) => existsSync(path));
      if (found === undefined) continue;
      const within = (parent: string) => join(parent, 'node_modules', name);
      let parent = place;
      while (parent !== '.' && !placed.has(within(parent))) parent = dirname(parent);
      const [visible, real] = [placed.get(within(parent)), realpathSync(found)];
      if (visible !== real) placed.set(within(visible === undefined ? '.' : place), real);
    }
  }
  placed.delete('.');
  return placed;
}
