// npm run build, and npm's "prepare". npm runs the latter when it packs a checkout (`npm pack`, an
// installation from git), where the build is needed, and also after `npm ci` and `npm install` in
// the checkout itself, where it would only take time.
import { existsSync } from 'node:fs';

import { build, install, isSudo, launch, program, root } from './prepare.mjs';

const { npm_command: command = '', INIT_CWD: startedIn = '' } = process.env;
const isOwnInstallation =
  ['ci', 'install'].includes(command) && `${startedIn}/`.startsWith(`${root}/`);

await launch(async () => {
  if (isOwnInstallation || (command === 'link' && isSudo())) return 0;
  // A new clone lacks the compiler, and so does "npm ci" with NODE_ENV=production.
  if (!existsSync(program('typescript'))) await install();
  await build();
  return 0;
});
