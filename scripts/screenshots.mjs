// npm run screenshots: pictures of the web page from the demo, by the build and Chromium. All
// are in .cache/screenshots, to be looked at; docs/images gets those that the documentation shows.
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';

import {
  build,
  launch,
  part,
  program,
  root,
  run,
  temporal,
  temporalEnvironment,
} from './prepare.mjs';

const made = join(root, '.cache', 'screenshots');
const shown = [
  'replica-light.png',
  'fleet-light.png',
  'inventory-light.png',
  'plan-light.png',
  'charts-dark.png',
];

await launch(async () => {
  await build();
  const server = await temporal();
  const env = { ...temporalEnvironment(server), QUORUMSHIFT_SCREENSHOTS: made };
  const test = join('dist', 'test', 'web', 'screenshots.test.js');
  const code = await part('screenshots', () =>
    run(process.execPath, [program('vitest/vitest.mjs'), 'run', test], { env }),
  );
  if (code !== 0) return code;
  mkdirSync(join(root, 'docs', 'images'), { recursive: true });
  for (const name of shown) copyFileSync(join(made, name), join(root, 'docs', 'images', name));
  return 0;
});
