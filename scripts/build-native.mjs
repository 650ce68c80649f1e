// npm run build:native: the native addon, from native/ to dist/native/, where
// storage/bulk/native-addon.ts finds it. With `--if-possible` the package is made without it where
// it cannot be built.
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';

import { LauncherError, launch, onPath, part, root, run } from './prepare.mjs';

/** Linux with glibc, for which it is made, and cargo. */
function isPossible() {
  return 'glibcVersionRuntime' in process.report.getReport().header && onPath('cargo');
}

/** @throws LauncherError unless the rest may go on without it */
function goWithout(reason) {
  if (!process.argv.includes('--if-possible')) throw new LauncherError(reason);
  console.log(`${reason} Quorumshift works without it, but more slowly.`);
  return 0;
}

await launch(async () => {
  if (!isPossible()) {
    return goWithout('The native addon needs Linux with glibc, and cargo (rustup.rs) to build it.');
  }
  const manifest = join(root, 'native', 'Cargo.toml');
  const build = ['build', '--release', '--locked', '--manifest-path', manifest];
  const code = await part('build (native addon)', () => run('cargo', build));
  if (code !== 0) return goWithout('The native addon could not be built: see above.');
  const target = join(root, 'dist', 'native');
  mkdirSync(target, { recursive: true });
  const built = join(root, 'native', 'target', 'release');
  const name = join(target, `${process.platform}-${process.arch}`);
  copyFileSync(join(built, 'libquorumshift_native.so'), `${name}.node`);
  copyFileSync(join(built, 'libquorumshift_rocksdb_checksum.so'), `${name}-rocksdb-checksum.so`);
  return 0;
});
