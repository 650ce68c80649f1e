// npm run example NAME: compiles examples/library, and runs one of its programs.
import { existsSync } from 'node:fs';
import { join } from 'node:path';

import { build, install, launch, LauncherError, requireNode, root, run, tool } from './prepare.mjs';

const names = ['migrate', 'approve', 'resume-cutover', 'schedule-fleet', 'own-workflow/worker'];

await launch(async () => {
  requireNode();
  const name = process.argv[2];
  if (!names.includes(name))
    throw new LauncherError(`Run "npm run example <name>" with one of ${names.join(', ')}.`);
  // Another build would replace the files of a running demo.
  if (!existsSync(join(root, 'dist', 'http', 'package.json'))) {
    await install();
    await build();
  }
  await tool('typescript/bin/tsc', ['-p', 'examples/library']);
  return run(process.execPath, [join(root, '.cache', 'examples', `${name}.js`)]);
});
