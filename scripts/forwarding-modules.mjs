// Programs may import the modules of a release as `quorumshift/dist/<path>`, or start them by that
// path. moved-modules.json maps each such path to the module's present one, and the build writes a
// forwarding module with its types at the old path. When a module moves again, change its value.
// A module that was split has a list.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

import { root } from './prepare.mjs';

/** @returns {Record<string, string | string[]>} paths below `dist/`, without an extension */
function movedModules() {
  return JSON.parse(readFileSync(join(root, 'scripts', 'moved-modules.json'), 'utf8'));
}

function exportLine(former, present) {
  if (!existsSync(join(root, `${present}.ts`)))
    throw new Error(`scripts/moved-modules.json forwards to ${present}.ts, which is missing.`);
  const path = relative(dirname(former), present);
  return `export * from '${path.startsWith('.') ? path : `./${path}`}.js';\n`;
}

export function writeForwardingModules() {
  for (const [former, present] of Object.entries(movedModules())) {
    if (existsSync(join(root, `${former}.ts`)))
      throw new Error(`${former}.ts exists, but scripts/moved-modules.json lists it as moved.`);
    const text = [present]
      .flat()
      .map((one) => exportLine(former, one))
      .join('');
    const file = join(root, 'dist', former);
    mkdirSync(dirname(file), { recursive: true });
    for (const extension of ['.js', '.d.ts']) writeFileSync(`${file}${extension}`, text);
  }
}
