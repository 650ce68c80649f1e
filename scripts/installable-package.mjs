// One file for `npm install -g`, on Linux and macOS with x86-64 or arm64. npm ignores the lockfile
// of a package that it installs from a file, so this one bundles its dependencies, with the
// binaries of all those platforms. `migrate` then finds those of its servers too.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { unpackArchive } from '../dist/remote/runtime/archives.js';
import { lockedArchive, lockedPackages } from '../dist/remote/runtime/locked-packages.js';

const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'));
const remove = (path) => rmSync(path, { recursive: true, force: true });

const isSupported = ({ name, os, cpu }) =>
  os.some((one) => ['linux', 'darwin'].includes(one)) &&
  cpu.some((one) => ['x64', 'arm64'].includes(one)) &&
  !name.endsWith('-musl');

/** Sources of binaries that are included, and binaries for Windows. */
const unused = [
  '.bin',
  '.package-lock.json',
  '@temporalio/core-bridge/sdk-core',
  '@temporalio/core-bridge/releases/x86_64-pc-windows-msvc',
  '@salto-io/rocksdb/deps',
  'classic-level/deps',
];

/**
 * @param tree the package with its lockfile, after `npm ci --omit=dev`; it is not changed
 * @param file the archive to write
 */
export async function writeInstallablePackage(tree, file) {
  const copy = join(dirname(tree), 'package');
  cpSync(tree, copy, { recursive: true, verbatimSymlinks: true });
  const modules = join(copy, 'node_modules');
  for (const locked of lockedPackages()) {
    const directory = join(modules, locked.name);
    if (!isSupported(locked)) remove(directory);
    else if (!existsSync(directory)) await add(locked, directory);
  }
  for (const path of unused) remove(join(modules, path));
  const { packages } = readJson(join(copy, 'package-lock.json'));
  for (const path of Object.keys(packages)) removeBuild(join(copy, path));
  const { devDependencies: _, ...manifest } = readJson(join(copy, 'package.json'));
  const bundled = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
  const text = JSON.stringify({ ...manifest, bundleDependencies: bundled }, null, 2);
  writeFileSync(join(copy, 'package.json'), text);
  const owner = ['--owner=0', '--group=0', '--numeric-owner', '--mode=go-w,a+rX'];
  execFileSync('tar', ['--sort=name', ...owner, '-czf', file, 'package'], { cwd: dirname(copy) });
}

async function add(locked, directory) {
  const archive = await lockedArchive(locked, { env: process.env, say: console.error });
  for (const { name, bytes, isExecutable } of await unpackArchive(archive)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), bytes, { mode: isExecutable ? 0o755 : 0o644 });
  }
}

/** npm runs the scripts of bundled packages too, and compiles one that has a `binding.gyp`. */
function removeBuild(directory) {
  const file = join(directory, 'package.json');
  if (!existsSync(file)) return;
  const { scripts: _scripts, gypfile: _gypfile, ...manifest } = readJson(file);
  writeFileSync(file, JSON.stringify(manifest, null, 2));
  remove(join(directory, 'binding.gyp'));
}
