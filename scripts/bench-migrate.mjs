// npm run bench:migrate: sets everything up, then times `migrate` (see bench/migrate.ts).
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  return run(process.execPath, [
    join(root, 'dist', 'bench', 'migrate.js'),
    ...process.argv.slice(2),
  ]);
});
