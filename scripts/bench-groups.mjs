// npm run bench:groups: sets everything up, then migrates many braft groups (see bench/groups.ts).
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  return run(process.execPath, [
    join(root, 'dist', 'bench', 'groups.js'),
    ...process.argv.slice(2),
  ]);
});
