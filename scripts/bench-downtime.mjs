// npm run bench:downtime: sets everything up, then measures migrations (see bench/downtime.ts).
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  return run(process.execPath, [
    join(root, 'dist', 'bench', 'downtime.js'),
    ...process.argv.slice(2),
  ]);
});
