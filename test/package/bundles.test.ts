import { readdirSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';

import { expect, test } from 'vitest';

test.each(['dist/offline', 'dist/status', 'dist/commands'])(
  '%s imports no package that an installation may lack',
  (directory) => {
    const manifest: { dependencies: object } = JSON.parse(readFileSync('package.json', 'utf8'));
    const code = readdirSync(directory)
      .filter((name) => name.endsWith('.js'))
      .map((name) => readFileSync(`${directory}/${name}`, 'utf8'))
      .join('\n');
    const found = code.matchAll(/(?:^import .*|\bimport\()"((?:@[\w-]+\/)?\w[\w:-]*)[^"]*"/gm);
    const packages = new Set(Array.from(found, ([, name = '']) => name));
    expect(packages).toContain('commander');
    const isThere = (name: string) => isBuiltin(name) || name in manifest.dependencies;
    expect([...packages].filter((name) => !isThere(name))).toEqual([]);
  },
);
