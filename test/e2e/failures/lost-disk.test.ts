import { mkdir, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { exitCodes } from '../../../core/error-registry.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import { ApiProcess } from '../../api/api-process.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';
import { runCli } from '../support/run-cli.ts';

describe.skipIf(missing('temporal'))('a rollback after a disk has gone', () => {
  let environment: MigrationEnvironment;
  let api: ApiProcess;

  beforeAll(async () => {
    const temporal = await sharedTemporal();
    environment = await MigrationEnvironment.create(temporal);
    [api] = await Promise.all([ApiProcess.start(temporal), environment.start('agent')]);
  });

  afterAll(async () => {
    await api.close();
    await environment.close();
  });

  /** A replica that soaks in a group of its own, and whose disk `side` is then unmounted. */
  async function withoutDisk(member: string, side: 'old' | 'new') {
    const replica = { cluster: `${environment.replica.cluster}-${member}`, member };
    const source = await environment.unpack('node-killed', `${member}-old/a`);
    const target = environment.uri('sqlite', `${member}-new/b`);
    const { root } = await environment.digest(source);
    const policy = { finalize: 'manual' } as const;
    await environment.client.start(environment.input({ source, target, policy, replica }));
    await untilWaiting(replica, 'finalize');
    const disk = join(environment.data, `${member}-${side}`);
    await rename(disk, `${disk}-unmounted`);
    await mkdir(disk);
    return { replica, name: replicaText(replica), source, root, disk };
  }

  function untilWaiting(replica: ReplicaName, kind: string) {
    return eventually(`the wait: ${kind}`, async () => {
      const { status } = await environment.client.status(replica);
      return status?.waiting?.kind === kind && status;
    });
  }

  test('offers one loss, takes it through the API, and audits it [CUT-13] [OPS-4]', async () => {
    const { replica, name, source, root, disk } = await withoutDisk('n1', 'old');
    await environment.client.rollback(replica, 'the disk has failed');
    const { waiting, actions } = await untilWaiting(replica, 'failed');
    expect(waiting?.reason).toContain(disk);
    expect(waiting?.reason).toContain(`"quorumshift accept ${name} source-lost"`);
    expect(actions.filter((action) => /^(accept|rollback)/.test(action))).toEqual([
      'rollback --cancel',
      'accept source-lost',
    ]);
    const env = { QUORUMSHIFT_API: api.url, QUORUMSHIFT_API_TOKEN: await api.token('admin') };
    const other = await runCli(environment, ['accept', name, 'target-lost'], env);
    expect(other.stderr).toContain('it offers source-lost');
    const accept = ['accept', name, 'source-lost', '--reason', 'replaced'];
    expect(await runCli(environment, accept, env)).toMatchObject({ code: 0 });
    expect(await environment.client.result(replica)).toMatchObject({ outcome: 'rolled-back' });
    expect(await environment.digest(source)).toMatchObject({ root });
    const audit = await runCli(environment, ['audit', 'list', '-o', 'json'], env);
    expect(audit.stdout).toContain('source-lost: replaced');
    const journal = await runCli(environment, ['journal', name]);
    expect(journal.stdout).toMatch(/decide-accept.*source-lost; replaced/);
  });

  test('can be cancelled, and then finalized without the disk [CUT-13]', async () => {
    const { replica, disk } = await withoutDisk('n2', 'old');
    const { client } = environment;
    await client.rollback(replica, 'a mistake');
    await untilWaiting(replica, 'failed');
    await client.cancelRollback(replica, 'the source is gone');
    await untilWaiting(replica, 'finalize');
    await client.finalize(replica);
    await untilWaiting(replica, 'failed');
    await client.accept(replica, { loss: 'source-lost', reason: 'it will not come back' });
    expect(await client.result(replica)).toMatchObject({ outcome: 'finalized' });
    expect(await readdir(disk)).toEqual([]);
  });

  test('by recover names its option, and ends with it [CUT-12]', async () => {
    const { replica, name, source, root } = await withoutDisk('n3', 'new');
    await environment.client.abandon(replica, 'Temporal is to be gone');
    await environment.client.result(replica);
    const recover = ['recover', name, '--config', environment.configFile, '--rollback', '--yes'];
    const standalone = ['--standalone', '--note', 'the others are healthy'];
    const asked = await runCli(environment, [...recover, ...standalone]);
    expect(asked.code).toBe(exitCodes.needsOperator);
    expect(asked.stderr).toContain('this command with "--accept target-lost"');
    const done = await runCli(environment, [...recover, ...standalone, '--accept', 'target-lost']);
    expect(done).toMatchObject({ code: 0 });
    expect(await environment.digest(source)).toMatchObject({ root });
  });
});
