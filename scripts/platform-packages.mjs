// The lockfile's entries of the packages that are for certain platforms. `migrate` checks those
// that it fetches for a server against them (remote/runtime/locked-packages.ts).
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { root } from './prepare.mjs';

export function writePlatformPackages() {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  const locked = Object.entries(packages)
    .filter(([, { dev, os, cpu }]) => !dev && os && cpu)
    .map(([path, { version, integrity, os, cpu }]) => {
      return { name: path.split('node_modules/').at(-1), version, integrity, os, cpu };
    });
  writeFileSync(join(root, 'dist', 'platform-packages.json'), JSON.stringify(locked, null, 2));
}
