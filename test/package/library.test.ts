import { execFile } from 'node:child_process';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { MigrationEnvironment } from '../e2e/support/migration-environment.ts';
import { isExhaustive } from '../setup/sampling.ts';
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

  test('exports its manifest, but no path below dist', async () => {
    const program = `
      import manifest from 'quorumshift/package.json' with { type: 'json' };
      const refused = await import('quorumshift/dist/core/ids.js').catch(({ code }) => code);
      console.log(manifest.name, refused);`;
    await writeFile(join(installed.root, 'paths.js'), program);
    const { output } = await installed.run(['--no-warnings', 'paths.js']);
    expect(output).toBe('quorumshift ERR_PACKAGE_PATH_NOT_EXPORTED\n');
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

  test.runIf(isExhaustive)(
    'proves a family by the conformance suite as docs/integrate/library.md shows it',
    async () => {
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
    },
  );

  test.runIf(isExhaustive && !missing('temporal'))(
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
