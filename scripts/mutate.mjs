// npm run mutate: builds, then measures which broken checks the quick suite notices (see
// test/mutation/main.ts).
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  return run(process.execPath, [
    join(root, 'dist', 'test', 'mutation', 'main.js'),
    ...process.argv.slice(2),
  ]);
});
