import { statfs } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { mountNew } from '../../activities/preflight/plan-machine.ts';
import { leaveFree } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { oracle, scratch } from '../../storage/families/hashicorp/raft-directories.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';

test.skipIf(missing('temporal') || missing('go') || !mayMount())(
  'on a disk that has filled in the soak, a trim makes room for the rollback, and finalize works [SPACE-6]',
  async () => {
    const data = `${await scratch()}/disk`;
    await mountNew(data, ['-t', 'tmpfs', '-o', 'size=200m']);
    const replica = { cluster: 'kv', member: 'low-space' };
    const at = { replica, data, stateDir: `${data}/state`, adminSocket: `${data}/none` };
    const environment = await MigrationEnvironment.create({ ...(await sharedTemporal()), at });
    onTestFinished(() => environment.close());
    await Promise.all([environment.start('agent'), environment.start('control')]);
    const { client } = environment;
    const uri = (name: string): string => `boltdb://${data}/${name}?snapshots=external`;
    await oracle('fill', 'boltdb', `${data}/a`, 500, 100_000);
    for (const last of [469, 470]) await oracle('delete', 'boltdb', `${data}/a`, 1, last);
    const untilWait = (kind: string): Promise<unknown> =>
      eventually(kind, async () => (await client.status(replica)).status?.waiting?.kind === kind);
    const soak = async (id: string, target: string): Promise<void> => {
      const policy = {
        finalize: 'manual',
        deleteSource: true,
        probeEverySeconds: 1,
        ...(target === 'a' && { compact: true as const }),
      } as const;
      await client.start(environment.input({ id, source: uri('a'), target: uri(target), policy }));
      await untilWait('finalize');
      await oracle('fill', 'boltdb', `${data}/${target}`, 1, 100);
      await leaveFree(data, 0);
    };

    await soak('m1', 'a');
    const written = await environment.digest(uri('a'));
    const warning = await eventually('a warning', async () =>
      (await client.status(replica)).status?.findings.find(({ check }) => check.includes('soak')),
    );
    expect(warning.remedy).toContain('quorumshift resume kv/low-space --allow trim-source');
    await client.rollback(replica, 'test');
    await untilWait('failed');
    await client.allow(replica, ['trim-source']);
    await client.resume(replica);
    expect((await environment.outcome()).outcome).toBe('rolled-back');
    expect(await environment.digest(uri('a'))).toEqual(written);

    await soak('m2', 'b');
    await client.finalize(replica);
    expect((await environment.outcome()).outcome).toBe('finalized');
    expect((await statfs(data)).bavail * 4096).toBeGreaterThan(3_000_000);
  },
);
