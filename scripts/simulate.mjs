// npm run simulate: builds, then runs the deterministic simulator (see test/simulation/command.ts).
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  return run(process.execPath, [
    join(root, 'dist', 'test', 'simulation', 'main.js'),
    ...process.argv.slice(2),
  ]);
});
