/** The example of docs/reference/api.md, with the token that the page creates. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ApiProcess } from '../api/api-process.ts';
import { runCli } from '../cli/run-cli.ts';
import { MigrationEnvironment } from '../e2e/support/migration-environment.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

const page = await readFile('docs/reference/api.md', 'utf8');
/** Other tests of this run hold the lock of the cluster that the page names. */
const cluster = 'api-example';

describe.skipIf(missing('temporal'))('the example of the API', () => {
  let api: ApiProcess;
  let environment: MigrationEnvironment;
  let source: string;

  beforeAll(async () => {
    const temporal = await sharedTemporal();
    api = await ApiProcess.start(temporal);
    environment = await MigrationEnvironment.create(temporal);
    source = await environment.unpack('node-killed', 'a');
    await environment.start('agent');
  });

  afterAll(async () => {
    await api.close();
    await environment.close();
  });

  async function runExample(token: string) {
    const [script = ''] = /^#!\/bin\/bash\n[^]*?(?=^```)/m.exec(page) ?? [];
    const here = script
      .replaceAll(/\bkv\b/g, cluster)
      .replaceAll('"m1"', `"${environment.host}"`)
      .replaceAll('local:///data/a', source)
      .replaceAll('rocksdb:///data/b', environment.uri('rocksdb', 'b'));
    const env = { ...process.env, QUORUMSHIFT_API: api.url, QUORUMSHIFT_API_TOKEN: token };
    return promisify(execFile)('bash', ['-c', here], { env });
  }

  test('plans, starts, approves and rolls back with the token that the page creates', async () => {
    const [, create = ''] = /^quorumshift (token create .*) --control-config/m.exec(page) ?? [];
    const options = ['--control-dir', api.store.controlDir, '-o', 'json'];
    const created = await runCli([...create.split(' '), ...options]);
    const { secret }: { secret: string } = JSON.parse(created.stdout.toString('utf8'));
    const { stdout } = await runExample(secret);
    expect(stdout).toMatch(/"action":"migration.plan"/);
    expect(stdout).toMatch(/"action":"migration.approve"/);
    await expect(environment.client.result({ cluster, member: 'n1' })).resolves.toMatchObject({
      outcome: 'rolled-back',
      reason: 'too slow',
    });
  });

  test('stops and prints the error when the token is refused', async () => {
    await expect(runExample('wrong')).rejects.toMatchObject({
      stdout: expect.stringContaining('"code":"auth.refused"'),
    });
  });
});
