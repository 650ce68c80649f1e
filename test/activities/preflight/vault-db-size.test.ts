/** How often the checks read a `vault.db` that is not cached [SPACE-1]. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { copyFile, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import { vaultDbSize, type VaultDbSize } from '../../../activities/preflight/vault-db-size.ts';
import { boltDatabase } from '../../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { canBeCold, evict } from '../../setup/cold-files.ts';
import { missing } from '../../setup/toolchain.ts';
import { oracle } from '../../storage/families/hashicorp/raft-directories.ts';
import { families } from '../steps/in-place-machine.ts';
import { machineContext } from '../steps/machine-driver.ts';
import { vaultAt } from '../steps/vault-machine.ts';

const root = mkdtempSync(join(tmpdir(), 'quorumshift-size-'));
const vault = vaultAt(root);
const { path } = vault;
afterAll(() => rmSync(root, { recursive: true }));

interface Situation {
  readonly isPlan?: boolean;
  readonly isCached?: boolean;
  readonly freeBytes?: number;
  readonly minute?: number;
}

/** The size, and the bytes that were read from files for it. */
async function measured(
  migrationId: string,
  { isPlan = false, isCached = false, freeBytes = 2 ** 40, minute = 0 }: Situation = {},
): Promise<VaultDbSize & { isReadInFull: boolean }> {
  const diskSpace = async (): Promise<{ freeBytes: number; unusedBytes: number }> => ({
    freeBytes,
    unusedBytes: freeBytes,
  });
  const context: AgentContext = {
    ...machineContext({ ...files, diskSpace }, { root, families }),
    now: () => new Date(minute * 60_000),
  };
  if (isCached) readFileSync(path);
  else evict(path);
  const readBytes = (): number =>
    Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);
  const [before, input] = [readBytes(), { ...vault.input, migrationId }];
  const size = await vaultDbSize(context, { input, path, database: boltDatabase, isPlan });
  return { ...size, isReadInFull: readBytes() - before > 0.7 * statSync(path).size };
}

describe.skipIf(missing('go') || !canBeCold())('a vault.db that takes long to read', () => {
  beforeAll(async () => {
    mkdirSync(join(root, 'data'));
    await vault.install(files);
    await oracle('scatter', path, 35_000, 1000);
  });

  test('is sampled by a plan, whose sizes are close to those of a full read [SPACE-1]', async () => {
    const [sampled, exact] = [await measured('a', { isPlan: true }), await measured('a')];
    expect([sampled.isReadInFull, exact.isReadInFull]).toEqual([false, true]);
    expect(sampled.liveBytes / exact.liveBytes).toBeCloseTo(1, 1);
    expect(sampled.refilledBytes / exact.liveBytes).toBeCloseTo(
      exact.refilledBytes / exact.liveBytes,
      1,
    );
    evict(path);
    expect((await vault.plan(undefined, { isPlan: true })).findings).toContainEqual(
      expect.objectContaining({ check: 'vault.db', measured: expect.stringContaining('sample') }),
    );
  });

  test.each([{ isCached: true }, { freeBytes: 2 ** 30 + 50e6 }])(
    'is read in full by every check with %o [SPACE-1]',
    async (situation) => {
      for (const isPlan of [true, false, false])
        expect(await measured('b', { ...situation, isPlan })).toMatchObject({ isReadInFull: true });
    },
  );

  test('is read once for a migration, and again after an hour or if it was replaced [SPACE-1]', async () => {
    const first = await measured('c');
    expect(await measured('c', { minute: 59 })).toEqual({ ...first, isReadInFull: false });
    expect(await measured('c', { minute: 61 })).toMatchObject({ isReadInFull: true });
    expect(await measured('d', { minute: 61 })).toMatchObject({ isReadInFull: true });
    await copyFile(path, `${path}.restored`);
    await rename(`${path}.restored`, path);
    expect(await measured('d', { minute: 61 })).toMatchObject({ isReadInFull: true });
  });
});
