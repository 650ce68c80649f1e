// The command line in fewer files, for bin/quorumshift.mjs. Loading hundreds of modules one by one
// is a third of a short command's time, and of the time for which a storage host's replicas wait at
// its restart.
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';

import { build } from 'vite';

import { root } from './prepare.mjs';

const dist = join(root, 'dist');
const commandList = join(dist, 'cli', 'program', 'command-list.js');

/**
 * By their directories in dist/. The fewer commands share one, the fewer files it has.
 * `commands`: modules of cli/program; null: all. `packages`: included in this bundle only.
 */
const bundles = {
  offline: { commands: ['transfer', 'inspect'], programs: [] },
  status: {
    commands: ['operate', 'cluster', 'fleet', 'schedule'],
    programs: [],
    // A worker needs the installed copies, and a process can load only one.
    packages: [
      '@temporalio/client',
      '@temporalio/common',
      '@temporalio/envconfig',
      '@temporalio/proto',
      '@grpc/grpc-js',
    ],
  },
  commands: {
    commands: null,
    programs: [
      ...['digest', 'reopen'].map((name) => `host/disk-checks/${name}-process.js`),
      ...['session', 'agent', 'status', 'trim'].map((name) => `remote/machine/${name}-main.js`),
    ],
  },
};

/**
 * Packages of many small modules; of zod's most are messages in other languages. With them comes
 * whatever they import that package.json does not name.
 */
const included = [
  'zod',
  'fastify-type-provider-zod',
  '@fastify/error',
  'yaml',
  '@bufbuild/protobuf',
  'p-limit',
  'p-timeout',
];

/** A module finds files beside it as if it lay where it did, but for programs that are bundled. */
function ownPlaces(outDir, programs) {
  const starts = (code) => programs.some((path) => code.includes(`'${path.split('/').at(-1)}'`));
  return {
    name: 'own-places',
    enforce: 'pre',
    transform: (code, id) => {
      if (starts(code)) return null;
      const place = JSON.stringify(relative(outDir, id));
      return code.replaceAll('import.meta.url', `new URL(${place}, import.meta.url).href`);
    },
  };
}

/** The other commands are not run from here. */
function otherCommands(outDir, commands) {
  return {
    name: 'other-commands',
    enforce: 'pre',
    resolveId: (source, importer) => {
      if (importer !== commandList || commands.some((name) => source === `./${name}.js`))
        return null;
      return { id: relative(outDir, join(commandList, '..', source)), external: true };
    },
  };
}

/**
 * Temporal's SDK builds every protobuf type when it is loaded. A client uses neither those of
 * Temporal Cloud's management nor those of a worker's core, and JSON parses faster than code.
 */
function clientTypes() {
  return {
    name: 'client-types',
    enforce: 'pre',
    transform: (code, id) => {
      if (!id.endsWith('/@temporalio/proto/protos/json-module.js')) return null;
      const [from, to] = [code.indexOf('.addJSON(') + '.addJSON('.length, code.lastIndexOf(');')];
      const types = JSON.parse(code.slice(from, to));
      delete types.coresdk;
      delete types.temporal.nested.api.nested.cloud;
      const parsed = `JSON.parse(${JSON.stringify(JSON.stringify(types))})`;
      return code.slice(0, from) + parsed + code.slice(to);
    },
  };
}

export async function writeCommandBundles() {
  const { dependencies, optionalDependencies } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  );
  for (const [name, { commands, programs, packages = [] }] of Object.entries(bundles)) {
    const external = Object.keys({ ...dependencies, ...optionalDependencies }).filter(
      (one) => !included.includes(one) && !packages.includes(one),
    );
    const outDir = join(dist, name);
    await build({
      root: dist,
      configFile: false,
      logLevel: 'warn',
      plugins: [
        ownPlaces(outDir, programs),
        commands && otherCommands(outDir, commands),
        clientTypes(),
      ],
      ssr: { noExternal: true, external },
      build: {
        license: { fileName: 'licenses.md' },
        ssr: true,
        outDir,
        emptyOutDir: true,
        target: 'es2023',
        minify: false,
        rolldownOptions: {
          input: ['cli/main.js', ...programs].map((path) => join(dist, path)),
          output: {
            entryFileNames: '[name].js',
            chunkFileNames: '[name].js',
            // After an upgrade a running process may load one file more: a letter would mean
            // another function there.
            minifyInternalExports: false,
          },
          // On a busy machine every part is slow.
          checks: { pluginTimings: false },
        },
      },
    });
  }
}
