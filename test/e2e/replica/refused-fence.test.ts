import { execFile } from 'node:child_process';
import { mkdir, readdir, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { replicaHooks, SupervisedReplica } from '../stand-in-node/supervised-replica.ts';
import { MigrationEnvironment } from '../support/migration-environment.ts';

const run = promisify(execFile);

describe.skipIf(missing('temporal') || !mayMount())(
  'a replica in a lower layer of overlayfs, whose directories cannot be moved',
  () => {
    let environment: MigrationEnvironment;
    let replica: SupervisedReplica;
    let source: string;

    beforeEach(async () => {
      environment = await MigrationEnvironment.create({
        ...(await sharedTemporal()),
        hooks: replicaHooks,
      });
      source = await environment.unpack('node-killed', 'a');
      await layOver(environment.data);
      [replica] = await Promise.all([
        SupervisedReplica.start(environment.root, defaultFamilies().expand(source)),
        environment.start('agent'),
      ]);
    });

    afterEach(async () => {
      await replica.stop();
      await run('umount', ['--lazy', environment.data]);
      await environment.close();
    });

    test('is started again by itself when the fence is refused [CUT-7]', async () => {
      await replica.append('before');
      const target = environment.uri('rocksdb', 'b');
      await environment.client.start(environment.input({ source, target }));

      const { outcome, reason } = await environment.outcome();
      expect({ outcome, reason }).toMatchObject({
        outcome: 'rolled-back',
        reason: expect.stringContaining('EXDEV'),
      });
      await replica.append('after');
      expect((await replica.remembered()).appended).toEqual(replica.appended);
      expect(await readdir(join(environment.data, 'a'))).toEqual(['log', 'raft_meta', 'snapshot']);
      expect(await stat(join(environment.data, 'b')).catch(() => null)).toBeNull();
    });
  },
);

/** What lies in `directory` becomes the lower layer of an overlay there. */
async function layOver(directory: string): Promise<void> {
  const lower = `${directory}-lower`;
  const upper = `${directory}-upper`;
  const work = `${directory}-work`;
  await rename(directory, lower);
  for (const made of [directory, upper, work]) await mkdir(made);
  const layers = `lowerdir=${lower},upperdir=${upper},workdir=${work}`;
  await run('mount', ['-t', 'overlay', 'overlay', '-o', layers, directory]);
}
