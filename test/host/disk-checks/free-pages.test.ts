/** A live migration checks the list of free pages of its BoltDB copy, on which bbolt relies. */
import { open } from 'node:fs/promises';

import { describe, expect, onTestFinished, test } from 'vitest';

import { reopenElsewhere } from '../../../host/disk-checks/reopen-check.ts';
import { digestElsewhere } from '../../../host/disk-checks/restart-check.ts';
import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import { withBoltFile } from '../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { scratch } from '../../storage/families/hashicorp/raft-directories.ts';

const families = defaultFamilies();

async function zeroFreelist(directory: string): Promise<void> {
  const path = `${directory}/raft.db`;
  const { freelist, pageSize } = await withBoltFile(files, path, async ({ meta }) => meta);
  const file = await open(path, 'r+');
  await file.write(Buffer.alloc(pageSize), 0, pageSize, (freelist ?? NaN) * pageSize);
  await file.close();
}

/** A replica in `a`, in dual write with `b`. */
async function inDualWrite(): Promise<{ root: string; mirror: ServedReplica['mirror'] }> {
  const root = await scratch();
  const served = await ServedReplica.start({
    files,
    families,
    stateDir: `${root}/state`,
    replica: { cluster: 'kv', member: 'n1' },
    uris: families.expand(`boltdb://${root}/a`),
    create: true,
    policy: { onFailure: 'detach', limitMs: null },
    fullValidationEverySeconds: 0,
    by: 'test',
    log: () => {},
    digestElsewhere,
    reopenElsewhere: (instances, signal, how) => reopenElsewhere(instances, signal, [], how),
  });
  onTestFinished(() => served.close());
  await served.mirror.begin(families.expand(`boltdb://${root}/b`));
  await served.mirror.bootstrap();
  return { root, mirror: served.mirror };
}

describe('a zeroed list of free pages [EQ-3]', () => {
  test('of the mirror fails the proof, but that of the source does not', async () => {
    const { root, mirror } = await inDualWrite();
    await zeroFreelist(`${root}/a`);
    await mirror.prove();
    await zeroFreelist(`${root}/b`);
    await expect(mirror.prove()).rejects.toThrow(/mirror has lost data.*b\/raft.db.*free pages/);
  });

  test('of the new primary keeps the previous one from being deleted', async () => {
    const { root, mirror } = await inDualWrite();
    await mirror.prove();
    await mirror.cutOver();
    await zeroFreelist(`${root}/b`);
    await expect(mirror.finalize({ deletes: true })).rejects.toMatchObject({
      code: 'replica.storage-lost',
    });
  });

  test('fails the restart check before dual write', async () => {
    const root = await scratch();
    const uris = families.expand(`boltdb://${root}/b`);
    await (await families.open(uris, 'create', { files })).close();
    await zeroFreelist(`${root}/b`);
    await expect(digestElsewhere(uris)).rejects.toThrow('free pages');
  });
});
