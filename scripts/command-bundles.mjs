// The commands that only work on files, in dist/offline, for bin/quorumshift.mjs: all that they
// need in a few files. Loading a hundred modules one by one was a third of a short command's time.
import { join, relative } from 'node:path';

import { build } from 'vite';

import { root } from './prepare.mjs';

const dist = join(root, 'dist');
const outDir = join(dist, 'offline');
const commandList = join(dist, 'cli', 'program', 'command-list.js');

/** A module finds files beside it as if it lay where it did. */
const ownPlaces = {
  name: 'own-places',
  enforce: 'pre',
  transform: (code, id) => {
    const place = JSON.stringify(relative(outDir, id));
    return code.replaceAll('import.meta.url', `new URL(${place}, import.meta.url).href`);
  },
};

/** The other commands are not run from here. */
const otherCommands = {
  name: 'other-commands',
  enforce: 'pre',
  resolveId: (source, importer) => {
    if (importer !== commandList || /^\.\/(transfer|inspect)\.js$/.test(source)) return null;
    return { id: relative(outDir, join(commandList, '..', source)), external: true };
  },
};

export async function writeOfflineBundle() {
  await build({
    root: dist,
    configFile: false,
    logLevel: 'warn',
    plugins: [ownPlaces, otherCommands],
    // Of its hundred modules most are messages in other languages.
    ssr: { noExternal: ['zod'] },
    build: {
      license: { fileName: 'licenses.md' },
      ssr: join(dist, 'cli', 'main.js'),
      outDir,
      emptyOutDir: true,
      target: 'es2023',
      minify: false,
      rolldownOptions: {
        output: { chunkFileNames: '[name].js' },
        // On a busy machine every part is slow.
        checks: { pluginTimings: false },
      },
    },
  });
}
