import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { expect, test } from 'vitest';

import { runCli } from '../cli/run-cli.ts';
import { missing } from '../setup/toolchain.ts';
import { makeDevPlace, startDev } from './support/dev-process.ts';
import { eventually } from './support/eventually.ts';

test.skipIf(missing('temporal'))(
  'under dev, commands report a machine, a leftover process and the inventory correctly [OPS-7]',
  async () => {
    const place = await makeDevPlace();
    const { root, stateDir } = place;
    const shell = (script: string) => ({ exec: ['/bin/sh', '-c', script] });
    const hooks = {
      // The stand-in for a node names the root, so that it ends with the test.
      start: shell(`nohup sh -c 'while [ -d ${root} ]; do sleep 1; done' > /dev/null 2>&1 &`),
      repoint: shell(`while [ -d ${root} ] && [ ! -e ${root}/go ]; do sleep 0.1; done &`),
      probe: shell('true'),
    };
    const config = { host: 'm1', stateDir, roots: [root], reserveBytes: 0, hooks };
    await writeFile(
      join(root, 'agent.json'),
      JSON.stringify({ ...config, mayNotLook: 'pass-over' }),
    );
    const dev = await startDev(place);
    await mkdir(join(root, 'a'));
    const unpack = ['xzf', 'test/fixtures/braft/node-clean.tar.gz', '-C', join(root, 'a')];
    await promisify(execFile)('tar', unpack);
    const said = async (...args: string[]) => {
      const { stdout, stderr } = await place.cli(...args);
      return `${stdout.toString()}${stderr}`;
    };
    const [source, target] = [`local://${root}/a`, `sqlite://${root}/b`];
    const sides = ['--source', source, '--target', target];

    const mistyped = said('plan', 'kv/n2', '--host', 'm11', ...sides);
    await said('start', 'kv/n1', '--host', 'm1', ...sides);
    await eventually('the reason for the wait', async () =>
      (await said('status', 'kv/n1')).includes('a process that it left behind'),
    );
    await writeFile(join(root, 'go'), '');
    await said('status', 'kv/n1', '--until', 'finalize');
    expect(await mistyped).toContain(
      'no agent named m11 is connected to Temporal; connected machines include m1\n',
    );
    expect(await said('finalize', 'kv/n1', '--yes', '--wait')).toMatch(/outcome finalized\n$/);
    await expect
      .poll(() => said('list'))
      .toMatch(/^replica +id +state .*\nkv\/n1 +\S+ +finalized /);

    const file = join(root, 'inventory.json');
    const declared = { version: 1, clusters: { kv: { members: { n1: { host: 'm1', source } } } } };
    await writeFile(file, JSON.stringify(declared));
    expect(await said('inventory', 'update', file)).toContain('1 location has changed');
    const made = await said('token', 'create', 'ada', '--role', 'admin', '-o', 'json');
    const { secret } = JSON.parse(made) as { secret: string };
    const stored = async () => {
      const headers = { authorization: `Bearer ${secret}` };
      return (await fetch(`${dev.api}/v1/inventory`, { headers })).text();
    };
    expect(await stored()).toContain(target);

    const env = { QUORUMSHIFT_API: dev.api, QUORUMSHIFT_API_TOKEN: secret };
    await writeFile(file, JSON.stringify(declared));
    // The outdated file does not undo the migration.
    expect((await runCli(['inventory', 'put', file], { env })).code).toBe(0);
    expect(await stored()).toContain(target);
    expect((await runCli(['inventory', 'update'], { env })).code).toBe(0);
    await runCli(['inventory', 'update', file], { env });
    expect(await readFile(file, 'utf8')).toContain(target);
    await dev.end('SIGTERM');
  },
);
