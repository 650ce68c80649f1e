// npm run release [-- DIRECTORY]: an archive that installs without a network. It has the package
// and exactly the dependencies of package-lock.json, for this machine's platform. --as-built packs
// dist/ as it is. It also makes one package for `npm install -g` on every platform, unless
// --no-package is given, and packs the HTTP client alone.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { machine, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';

import { build, install, launch, requireNode, root } from './prepare.mjs';

await launch(async () => {
  requireNode();
  const options = { 'as-built': { type: 'boolean' }, 'no-package': { type: 'boolean' } };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  if (!values['as-built']) {
    await install();
    await build();
  }
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const name = `quorumshift-${version}-${process.platform}-${process.arch}.tar.gz`;
  const packages = values['no-package'] ? [] : [`quorumshift-${version}.tgz`];
  const output = resolve(positionals[0] ?? '.');
  const work = mkdtempSync(join(tmpdir(), 'quorumshift-release-'));
  const exec = (cwd, ...[program, ...args]) =>
    execFileSync(program, args, { cwd, encoding: 'utf8' });
  try {
    const packed = exec(
      root,
      'npm',
      'pack',
      '--ignore-scripts',
      '--silent',
      '--pack-destination',
      work,
    );
    exec(work, 'tar', '-xzf', packed.trim().split('\n').at(-1));
    const tree = join(work, 'quorumshift');
    renameSync(join(work, 'package'), tree);
    cpSync(join(root, 'package-lock.json'), join(tree, 'package-lock.json'));
    exec(tree, 'npm', 'ci', '--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund');
    mkdirSync(output, { recursive: true });
    // It imports the build.
    const { writeInstallablePackage } = await import('./installable-package.mjs');
    for (const file of packages) await writeInstallablePackage(tree, join(output, file));
    const bridges = join(tree, 'node_modules/@temporalio/core-bridge/releases');
    for (const target of readdirSync(bridges)) {
      if (target !== `${machine()}-unknown-linux-gnu`)
        rmSync(join(bridges, target), { recursive: true });
    }
    symlinkSync('quorumshift.mjs', join(tree, 'bin', 'quorumshift'));
    const owner = ['--owner=0', '--group=0', '--numeric-owner', '--mode=go-w,a+rX'];
    exec(work, 'tar', '--sort=name', ...owner, '-czf', join(output, name), 'quorumshift');
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
  const client = exec(
    join(root, 'dist', 'http'),
    'npm',
    'pack',
    '--silent',
    '--pack-destination',
    output,
  );
  for (const file of [client.trim(), ...packages, name]) {
    const sum = createHash('sha256')
      .update(readFileSync(join(output, file)))
      .digest('hex');
    writeFileSync(join(output, `${file}.sha256`), `${sum}  ${file}\n`);
    console.log(join(output, file));
  }
  return 0;
});
