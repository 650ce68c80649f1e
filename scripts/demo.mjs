// npm run demo: sets everything up on a fresh machine, then runs `quorumshift demo`.
import { join } from 'node:path';

import { build, install, launch, requireNode, root, run } from './prepare.mjs';

await launch(async () => {
  requireNode();
  await install();
  await build();
  const program = join(root, 'bin', 'quorumshift.mjs');
  return run(process.execPath, [program, 'demo', ...process.argv.slice(2)]);
});
