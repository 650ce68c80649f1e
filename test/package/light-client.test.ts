/** Both forms of the HTTP client, in a project that has none of the checkout's dependencies. */
import { execFile } from 'node:child_process';
import { rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { freePort } from '../setup/free-ports.ts';
import { registryEnvironment } from '../setup/process-environment.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { InstalledPackage } from './installed-package.ts';

let installed: InstalledPackage;

async function run(program: string, ...args: string[]): Promise<string> {
  const options = { cwd: installed.root, env: registryEnvironment() };
  return (await promisify(execFile)(program, args, options)).stdout.trim();
}

/** With `--all`, npm installs the whole package, another Temporal SDK and esbuild. */
beforeAll(async () => {
  installed = await InstalledPackage.create();
  await rm(join(installed.directory, 'node_modules'));
  const client = await run('npm', 'pack', '--silent', resolve('dist/http'));
  if (isExhaustive) {
    await rm(installed.directory, { recursive: true });
    const all = [client, client.replace('-client', '')].map((file) => `./${file}`);
    await run(
      'npm',
      'install',
      '--ignore-scripts',
      '--no-audit',
      ...all,
      '@temporalio/client@1.28',
      'esbuild@0.25',
    );
  } else
    await run('tar', 'xzf', client, '--transform', 's,^package,node_modules/quorumshift-client,');
}, timeLimits.journey);

afterAll(() => installed.remove());

test.for(['quorumshift/http', 'quorumshift-client'])(
  '%s compiles strictly, runs and bundles',
  async (name) => {
    const program = `
    import { hasCode, HttpControlPlane, type FleetReport } from '${name}';
    // @ts-expect-error: the types that schemas give are not "any"
    export const stage: NonNullable<FleetReport['status']>['stage'] = 'none';
    const { fleets } = new HttpControlPlane({ url: 'http://127.0.0.1:${await freePort()}', retryMs: 0 });
    console.log(await fleets.result('prod').catch((error) => hasCode(error, 'api.unreachable')));`;
    expect(await installed.compile('program', program)).toEqual([]);
    const bundler = isExhaustive
      ? ['node_modules/.bin/esbuild', '--bundle', '--outfile=bundle.js']
      : [resolve('node_modules/.bin/rolldown'), '--file=bundle.js'];
    await run('env', ...bundler, 'program.js', '--platform=node', '--format=esm');
    await writeFile(
      join(installed.root, 'sdk.js'),
      isExhaustive ? "import '@temporalio/client';" : '',
    );
    for (const file of ['program.js', 'bundle.js'])
      expect(await installed.run(['--import', './sdk.js', file])).toEqual({
        code: 0,
        output: 'true\n',
      });
  },
);

test('quorumshift-client takes less than 5 MB', async () => {
  expect(parseInt(await run('du', '-sk', 'node_modules/quorumshift-client'), 10)).toBeLessThan(
    4_800,
  );
});
