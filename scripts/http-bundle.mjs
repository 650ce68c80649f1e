// Writes dist/http, which is both the entry `quorumshift/http` and the package `quorumshift-client`:
// one module and its types, without dependencies.
import { cpSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

import { build } from 'vite';

import { root } from './prepare.mjs';
import { usedDeclarations } from './used-declarations.mjs';

const dist = join(root, 'dist');
const outDir = join(dist, 'http');

export async function writeHttpBundle() {
  await writeModule();
  writeTypes();
  const { version, license, engines } = JSON.parse(
    readFileSync(join(root, 'package.json'), 'utf8'),
  );
  const types = './types/library/http.d.ts';
  const manifest = {
    name: 'quorumshift-client',
    version,
    description: 'The typed client of Quorumshift’s HTTP API.',
    license,
    type: 'module',
    types,
    exports: { types, default: './index.js' },
    engines,
  };
  writeFileSync(join(outDir, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  cpSync(join(root, 'LICENSE'), join(outDir, 'LICENSE'));
  cpSync(join(root, 'client', 'http', 'README.md'), join(outDir, 'README.md'));
}

async function writeModule() {
  const { output } = await build({
    root: dist,
    configFile: false,
    logLevel: 'warn',
    ssr: { noExternal: ['eventsource-parser', 'openapi-fetch', 'p-limit', 'yocto-queue'] },
    build: {
      license: { fileName: 'licenses.md' },
      ssr: join(dist, 'library', 'http.js'),
      outDir,
      emptyOutDir: true,
      target: 'es2023',
      minify: false,
      rolldownOptions: { output: { entryFileNames: 'index.js' }, checks: { pluginTimings: false } },
    },
  });
  for (const name of output.flatMap(({ imports = [] }) => imports))
    if (!name.startsWith('node:')) throw new Error(`library/http.ts must not load ${name}`);
}

/** Many types are inferred from schemas. zod has 8 MB, so only its declarations are copied. */
function writeTypes() {
  const { files, packages } = usedDeclarations(join(dist, 'library', 'http.d.ts'));
  for (const [name, file] of packages)
    if (name !== 'zod') throw new Error(`the types of library/http.ts reach ${name} in ${file}`);
  const zod = join(outDir, 'types', 'zod');
  const filter = (path) => path.endsWith('.d.ts') || statSync(path).isDirectory();
  for (const part of ['index.d.ts', 'v4/classic', 'v4/core', 'v4/locales'])
    cpSync(join(root, 'node_modules', 'zod', part), join(zod, part), { recursive: true, filter });
  cpSync(join(root, 'node_modules', 'zod', 'LICENSE'), join(zod, 'LICENSE'));
  for (const [file, text] of files) {
    const path = join(outDir, 'types', relative(dist, file));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(
      path,
      text.replaceAll(/['"]zod['"]/g, `'${relative(dirname(path), zod)}/index.js'`),
    );
  }
}
