import { execFile } from 'node:child_process';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { nativePart } from '../../storage/bulk/native-addon.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { MigrationEnvironment } from '../e2e/support/migration-environment.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';
import { brokenLinks } from '../tidy/page-links.ts';
import { at, InstalledPackage } from './installed-package.ts';

/** The programs of docs/integrate/library.md, by what they import from the package. */
async function programOf(name: string): Promise<string> {
  const page = await readFile('docs/integrate/library.md', 'utf8');
  const programs = [...page.matchAll(/^```ts\n([^]*?)^```/gm)].map(([, text = '']) => text);
  const [found, ...others] = programs.filter((text) => text.includes(name));
  if (found === undefined || others.length > 0) throw new Error(`not one program has ${name}`);
  return found;
}

/** Moved modules that run as a process or a thread when they are loaded. */
const programs = [
  'api/inventory-thread',
  'control/store-thread',
  'host/digest-process',
  'host/reopen-process',
  'worker/agent-child',
];

describe('an installed package', () => {
  let installed: InstalledPackage;

  beforeAll(async () => {
    installed = await InstalledPackage.create();
  });

  afterAll(() => installed.remove());

  test('has the command, and what its pages link to', async () => {
    const command = join(installed.directory, 'bin', 'quorumshift.mjs');
    expect(await installed.run([command, '--version'])).toMatchObject({ code: 0 });
    const paths = await readdir(installed.directory, { recursive: true });
    const own = paths.filter((path) => path.endsWith('.md') && !path.startsWith('node_modules'));
    expect(own).toContain('README.md');
    const pages = own.map(async (path) => ({
      path,
      text: await readFile(join(installed.directory, path), 'utf8'),
    }));
    const broken = (await Promise.all(pages)).flatMap((page) =>
      brokenLinks(installed.directory, page),
    );
    expect(broken).toEqual([]);
  });

  test('gives its compiled modules by their paths, as programs import them already', async () => {
    const program = `
      import { contractVersion } from 'quorumshift/dist/core/ids.js';
      import { MigrationClient } from 'quorumshift/dist/client/migration-client';
      import manifest from 'quorumshift/package.json' with { type: 'json' };
      console.log(contractVersion, MigrationClient.name, manifest.name);`;
    expect(await installed.compile('paths', program)).toEqual([]);
    const { output } = await installed.run(['--no-warnings', 'paths.js']);
    expect(output).toBe('1 MigrationClient quorumshift\n');
  });

  test('forwards each moved module, with its types, from its path in earlier releases', async () => {
    const moved = Object.entries<string | string[]>(
      JSON.parse(await readFile('scripts/moved-modules.json', 'utf8')),
    )
      .filter(([former]) => !programs.includes(former))
      .flatMap(([former, present]) => [present].flat().map((one) => [former, one]));
    const lines = moved.map(
      ([former, present], i) => `
        import * as former${i} from 'quorumshift/dist/${former}.js';
        import * as present${i} from 'quorumshift/dist/${present}.js';
        compare<typeof present${i}>('${former}', former${i}, present${i});`,
    );
    const program = `
      let equal = 0;
      function compare<Module extends object>(path: string, former: Module, present: Module) {
        for (const name in present) if (former[name] !== present[name]) throw new Error(path);
        equal += 1;
      }
      ${lines.join('')}
      console.log(equal);`;
    expect(await installed.compile('moved', program)).toEqual([]);
    expect(await installed.run(['moved.js'])).toEqual({ code: 0, output: `${moved.length}\n` });
  });

  test('has every function, class and constant of earlier releases at its path', async () => {
    const released = ['ed9a809', '6556c2c', 'dda4e0a', 'c980ecb'].map(async (release) => {
      const bytes = gunzipSync(await readFile(`test/golden/exports-${release}.json.gz`));
      return Object.entries<string[]>(JSON.parse(bytes.toString('utf8')));
    });
    const lines = (await Promise.all(released)).flat().map(([path, names], i) => {
      const renamed = names.map((name) => `${name} as ${name}_${i}`);
      return `export { ${renamed.join()} } from 'quorumshift/dist/${path}.js';`;
    });
    const ofRocksDb = 'node_modules/quorumshift/dist/storage/families/rocksdb';
    const errors = await installed.compile('released', lines.join('\n'));
    // The types of RocksDB's binding are ours, and are not installed.
    expect(errors.filter((error) => !error.startsWith(`${ofRocksDb}/`))).toEqual([]);
  });

  test('runs a program that is started by its path in an earlier release', async () => {
    const directory = join(installed.root, 'digested');
    await mkdir(directory);
    const fixture = resolve('test/fixtures/braft/basic-1.tar.gz');
    await promisify(execFile)('tar', ['xzf', fixture, '-C', directory]);
    const uris = JSON.stringify(defaultFamilies().expand(`local://${directory}`));
    const former = join(installed.directory, 'dist', 'host', 'digest-process.js');
    const { code, output } = await installed.run([former, uris]);
    expect({ code, output }).toEqual({ code: 0, output: expect.stringMatching(/[0-9a-f]{64}/) });
  });

  test('finds its native addon, if the checkout has built one', async () => {
    const program = `
      import { nativeFile, nativePart } from 'quorumshift/dist/storage/native-part.js';
      console.log(JSON.stringify([nativeFile('.node'), nativePart !== null]));`;
    await writeFile(join(installed.root, 'native.js'), program);
    const [file, isLoaded] = JSON.parse((await installed.run(['native.js'])).output);
    expect(dirname(file)).toBe(join(installed.directory, 'dist', 'native'));
    expect(isLoaded).toBe(nativePart !== null);
  });

  test('has the workflow code of earlier releases', async () => {
    const program = `
      import { releasedWorkflows } from 'quorumshift/dist/worker/released-workflows.js';
      console.log((await releasedWorkflows()).code.includes('migrateReplica'));`;
    await writeFile(join(installed.root, 'released.js'), program);
    expect(await installed.run(['released.js'])).toEqual({ code: 0, output: 'true\n' });
  });

  test('compares storage as docs/integrate/library.md shows it', async () => {
    const directory = join(installed.root, 'a');
    await mkdir(directory);
    const fixture = resolve('test/fixtures/braft/basic-1.tar.gz');
    await promisify(execFile)('tar', ['xzf', fixture, '-C', directory]);
    const program = at(await programOf('compareInstances'), {
      '/data/a': directory,
      'rocksdb:///data/b': `local://${directory}`,
    });
    expect(await installed.compile('compare', program)).toEqual([]);
    const { code, output } = await installed.run(['compare.js']);
    expect({ code, output }).toMatchObject({
      code: 0,
      output: expect.stringMatching(/^entries 1 to 120\nequal: [0-9a-f]{64}\n$/),
    });
  });

  test('proves a family by the conformance suite as docs/integrate/library.md shows it', async () => {
    expect(await installed.compile('family', await programOf('conformanceCases'))).toEqual([]);
    const { code, output } = await installed.run([
      '--test',
      '--test-reporter=tap',
      '--test-name-pattern=^published',
      'family.js',
    ]);
    expect({ code, output }).toMatchObject({
      code: 0,
      output: expect.stringMatching(/^# pass [1-9]/m),
    });
  });

  test.skipIf(missing('temporal'))(
    'migrates a replica as docs/integrate/library.md shows it',
    async () => {
      const shared = await sharedTemporal();
      const environment = await MigrationEnvironment.create(shared);
      try {
        const { replica, host } = environment;
        const program = at(await programOf('connectClient'), {
          // Other tests of this run lock the group that most of them name.
          "'kv'": "'library'",
          "'n1'": `'${replica.member}'`,
          "'m1'": `'${host}'`,
          'local:///data/a': await environment.unpack('node-killed', 'a'),
          'rocksdb:///data/b': environment.uri('rocksdb', 'b'),
        });
        expect(await installed.compile('migrate', program)).toEqual([]);
        await environment.start('agent');
        const env = { TEMPORAL_ADDRESS: shared.address, TEMPORAL_NAMESPACE: shared.namespace };
        const { code, output } = await installed.run(['migrate.js'], env);
        expect({ code, output }).toMatchObject({
          code: 0,
          output: expect.stringMatching(/^ended: finalized$/m),
        });
      } finally {
        await environment.close();
      }
    },
  );
});
