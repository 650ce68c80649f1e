import { execFileSync } from 'node:child_process';
import { chmod, chown, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import {
  giveInstance,
  instanceAccess,
  makePlaces,
} from '../../../storage/binding/locations/instance-access.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../storage/image/copy-state.ts';
import { unpackFixture } from '../families/local/braft-fixtures.ts';

const families = defaultFamilies();
const where = { families, files };

test.runIf(process.getuid?.() === 0)(
  "what root makes of a service's replica belongs to the service, a new shared store too",
  async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-access-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    unpackFixture('full-1', join(directory, 'a'));
    execFileSync('chown', ['-R', '65534:65534', join(directory, 'a')]);
    const source = await families.open(
      families.expand(`local://${directory}/a`),
      'read-only',
      where,
    );
    const shared = { meta: `local-merged://${directory}/votes`, groupId: 'kv_0' };
    const target = { ...families.expand(`local://${directory}/b`), ...shared };

    const access = await instanceAccess(where, source.uris);
    await makePlaces(where, target, access);
    const staging = await families.stage(target, where);
    await copyState(source, staging);
    await staging.publish();
    await giveInstance(where, target, access);
    await source.close();

    const ofOthers = ['b', 'votes', '-not', '-user', '65534'];
    expect(execFileSync('find', ofOthers, { cwd: directory, encoding: 'utf8' })).toBe('');
  },
);

test.runIf(process.getuid?.() === 0).each([
  ['its group', { gid: 64_002, mode: 0o770 }, 0o600, 64_001],
  ['everyone', { gid: 0, mode: 0o777 }, 0o640, 64_001],
  ['its group, which keeps its access,', { gid: 64_002, mode: 0o770 }, 0o660, 0],
  ['nobody else', { gid: 0, mode: 0o755 }, 0o600, 0],
] as const)(
  "root's directory that %s may write to leaves the copy usable for the service, and for no more",
  async (_, { gid, mode }, fileMode, owner) => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-access-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const ownerOfCopy = async () =>
      (await instanceAccess(where, families.expand(`boltdb://${directory}`)))?.uid;
    await chown(directory, 0, gid);
    await chmod(directory, mode);
    const file = join(directory, 'raft.db');
    await writeFile(file, '');
    await chown(file, 64_001, 64_002);
    await chmod(file, fileMode);
    expect(await ownerOfCopy()).toBe(owner);
    await writeFile(join(directory, 'secret'), '', { mode: 0o600 });
    expect(await ownerOfCopy()).toBe(0);
  },
);
