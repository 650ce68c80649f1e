// npm run install-command [directory]: builds this clone, and installs a command that runs it.
// Only that one file is written with sudo. It names this Node by its path, because sudo's PATH
// lacks the Node of a version manager.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';

import { build, install, isSudo, launch, LauncherError, requireNode, root } from './prepare.mjs';

const entry = join(root, 'bin', 'quorumshift.mjs');
const mark = '# Written by "npm run install-command".';
const quoted = (text) => `'${text.replaceAll("'", "'\\''")}'`;
const script = `#!/bin/sh
${mark}
node=${quoted(process.execPath)}
[ -x "$node" ] || node=node
exec "$node" ${quoted(entry)} "$@"
`;

/** Whether `path` has the script now. Replaces only an earlier one, or this clone's link. */
function installAt(path) {
  if (existsSync(path) && realpathSync(path) !== entry) {
    const present = readFileSync(path, 'utf8');
    if (present === script) return true;
    if (!present.includes(mark))
      throw new LauncherError(
        `${path} belongs to another installation. Remove it, or run "npm run install-command <directory>".`,
      );
  }
  const draft = join(root, '.cache', 'command');
  mkdirSync(dirname(draft), { recursive: true });
  writeFileSync(draft, script);
  // BSD's install cannot make a file's directory.
  const steps = [
    ...(existsSync(dirname(path)) ? [] : [['-d', dirname(path)]]),
    ['-m', '755', draft, path],
  ];
  if (steps.every((args) => spawnSync('install', args).status === 0)) return true;
  console.log(`Trying sudo to write ${path}.`);
  return steps.every(
    (args) => spawnSync('sudo', ['install', ...args], { stdio: 'inherit' }).status === 0,
  );
}

await launch(async () => {
  requireNode();
  if (isSudo())
    throw new LauncherError('Run this without sudo, or root would own files in your clone.');
  await install();
  await build();
  const [given] = process.argv.slice(2);
  const directories = given ? [given] : ['/usr/local/bin', join(homedir(), '.local/bin')];
  const paths = directories.map((one) => resolve(process.env.INIT_CWD ?? '', one, 'quorumshift'));
  const path = paths.find(installAt);
  if (path === undefined)
    throw new LauncherError(`Cannot write ${paths.join(' or ')}. Name a directory that you own.`);
  console.log(`Installed ${path}. Keep this clone, and repeat the command after "git pull".`);
  if (!(process.env.PATH ?? '').split(delimiter).includes(dirname(path)))
    console.log(`Add it to your PATH: export PATH=${quoted(dirname(path))}:"$PATH"`);
  if (dirname(path) !== '/usr/local/bin') console.log('With sudo, give its full path.');
  return 0;
});
