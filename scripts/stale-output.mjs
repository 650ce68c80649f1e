// The compiler keeps the output of a source file that was moved or deleted. Such output would be
// run as a test, or packed into a release.
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { root } from './prepare.mjs';

/** Only the compiler writes source maps, so they tell its output from bundles. */
export function removeStaleOutput() {
  const dist = join(root, 'dist');
  const compiled = readdirSync(dist, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.js.map'))
    .map((path) => path.slice(0, -'.js.map'.length));
  for (const path of compiled.filter((one) => !existsSync(join(root, `${one}.ts`)))) {
    for (const extension of ['.js', '.js.map', '.d.ts'])
      rmSync(join(dist, `${path}${extension}`), { force: true });
  }
}
