/** Clients that public generators make from the OpenAPI document, against a rollout in its soak. */
import { execFile } from 'node:child_process';
import { cp, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { FleetEnvironment } from '../../e2e/fleet/fleet-environment.ts';
import { statusOf } from '../../e2e/support/eventually.ts';
import { proxyEnvironment } from '../../setup/process-environment.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';

const long = { timeout: timeLimits.journey };
const document = resolve('docs/openapi.json');
const programs = resolve('test/api/generated-clients');

describe.skipIf(missing('temporal') || missing('openapi-generator-cli'))(
  'a generated client',
  () => {
    const bin = dirname(process.env['QUORUMSHIFT_OPENAPI_GENERATOR'] ?? '');
    let fleet: FleetEnvironment;
    let token: string;

    beforeAll(async () => {
      fleet = await FleetEnvironment.create({ machines: 1, clusters: ['a'], withOneLeft: ['a'] });
      await fleet.run([...fleet.processes, 'api']);
      const created = await fleet.cli('token', 'create', 'ci', '--role', 'admin', '-o', 'json');
      token = (JSON.parse(created) as { readonly secret: string }).secret;
      await fleet.cli('inventory', 'put', fleet.path('inventory.yaml'));
      await fleet.cli('fleet', 'start', 'f', ...(await fleet.files({})));
      await fleet.until('f', 'it has soaked', ({ waiting }) => waiting?.kind === 'finalize');
    }, long.timeout);

    afterAll(() => fleet.close());

    async function run(
      program: string,
      args: readonly string[],
      cwd = fleet.path(),
    ): Promise<string> {
      const env = {
        ...proxyEnvironment(),
        QUORUMSHIFT_API: fleet.apiUrl,
        QUORUMSHIFT_API_TOKEN: token,
        PYTHONPATH: cwd,
        JAVA_TOOL_OPTIONS: '-XX:+UseSerialGC -XX:TieredStopAtLevel=1',
      };
      return (await promisify(execFile)(program, args, { cwd, env, maxBuffer: 2 ** 26 })).stdout;
    }

    /**
     * Checks the fleet's throttle and a program's output. Both programs make the same requests, and
     * print what they have read.
     */
    async function expectJourney(printed: string, bytesPerSecond: number): Promise<void> {
      const status = await statusOf(fleet.client, 'f');
      expect(status.bytesPerSecond).toBe(bytesPerSecond);
      expect(JSON.parse(printed)).toEqual({
        soakSeconds: 7200,
        changed: false,
        secondCreation: 412,
        startedMs: status.startedMs,
        phase: 'soak',
      });
    }

    test.skipIf(missing('go') || missing('java'))(
      'in Go edits a schedule, and steers a fleet',
      long,
      async () => {
        await run(join(bin, 'openapi-generator-cli'), [
          'generate',
          '-g',
          'go',
          '-i',
          document,
          '-o',
          'go',
        ]);
        await cp(join(programs, 'journey.go'), fleet.path('go', 'journey', 'main.go'));
        await expectJourney(await run('go', ['run', './journey'], fleet.path('go')), 5e9);
      },
    );

    test('in Python does the same', long, async () => {
      // The hooks only format the code.
      await writeFile(fleet.path('python.yaml'), 'post_hooks: []\n');
      const options = ['--config', 'python.yaml', '--meta', 'none', '--output-path', 'quorumshift'];
      await run(join(bin, 'openapi-python-client'), ['generate', '--path', document, ...options]);
      await expectJourney(await run(join(bin, 'python'), [join(programs, 'journey.py')]), 6e9);
    });
  },
);
