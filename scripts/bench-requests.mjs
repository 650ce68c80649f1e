// npm run bench:requests: sets everything up, then times requests (see bench/requests.ts).
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  return run(process.execPath, [
    join(root, 'dist', 'bench', 'requests.js'),
    ...process.argv.slice(2),
  ]);
});
