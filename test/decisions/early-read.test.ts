/** A compaction reads the stopped `vault.db` once, because the preflight has read it too. */
import { readFile, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import { preflight } from '../../activities/preflight/preflight.ts';
import { takeEarlyRead } from '../../activities/steps/early-reads.ts';
import { contractVersion } from '../../core/ids.ts';
import type { Item } from '../../storage/families/hashicorp/bbolt/pages.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { nodeFileLayer as disk } from '../../storage/files/node-file-layer.ts';
import { replica } from '../activities/steps/machine-driver.ts';
import { driveTo, vaultAt } from '../activities/steps/vault-machine.ts';
import { scratch } from '../storage/families/hashicorp/raft-directories.ts';
import { writeItems } from '../storage/families/hashicorp/vault-db-file.ts';

/** Long keys make the B+ tree deep. */
const itemsOf = (version: string): Item[] =>
  Array.from({ length: 1000 }, (_, i) => ({
    key: `key${1000 + i}`.padEnd(300),
    value: Buffer.from(`value${1000 + i}${version}`.padEnd(900)),
  }));

/** A server whose disk counts the reads of the old file, and may return a wrong page. */
async function server() {
  const vault = vaultAt(await scratch());
  await vault.install(disk);
  await writeItems(disk, vault.path, itemsOf('a'));
  const old = { bytesRead: 0, isWrong: false };
  const files: FileLayer = {
    ...disk,
    open: async (path, ...how) => {
      const file = await disk.open(path, ...how);
      if (path !== vault.path && path !== vault.parked) return file;
      const read = async (...[buffer, offset, length, at]: Parameters<typeof file.read>) => {
        const got = await file.read(buffer, offset, length, at);
        old.bytesRead += got;
        const bytes = Buffer.from(buffer.buffer, buffer.byteOffset + offset, got);
        const found = old.isWrong ? bytes.indexOf('value1500') : -1;
        if (found >= 0) bytes.write('wrong', found);
        return got;
      };
      // Without the descriptor, every read passes through here.
      return new Proxy(file, {
        get: (own, name: keyof typeof file) => {
          if (name === 'descriptor') return undefined;
          const value: unknown = name === 'read' ? read : Reflect.get(own, name);
          return typeof value === 'function' ? (value.bind(own) as unknown) : value;
        },
      });
    },
  };
  const driver = vault.driverOn(files);
  const { context } = driver;
  return {
    ...vault,
    old,
    check: () =>
      preflight(context, {
        contractVersion,
        agentId: context.agentId,
        replica,
        input: vault.input,
      }),
    copy: () => driveTo(driver, 'validate'),
    /** Returns the share of the old file's live data that was read, and the next phase. */
    validate: async () => {
      old.bytesRead = 0;
      await driver.perform(await driver.next());
      return { share: old.bytesRead / 1.2e6, next: driver.memory.view?.phase };
    },
  };
}

async function replaceIn(path: string, from: string, to: string): Promise<void> {
  await writeFile(path, (await readFile(path, 'latin1')).replaceAll(from, to), 'latin1');
}

describe('the proof of a vault.db that the preflight has read [EQ-3] [CUT-17]', () => {
  test('after the preflight has read vault.db, validation reads less than a tenth of the old file again', async () => {
    const vault = await server();
    await vault.check();
    await vault.copy();
    const { share, next } = await vault.validate();
    expect(next).toBe('digest-again');
    expect(share).toBeLessThan(0.1);
  });

  test.each([
    { what: 'lost', change: async (path: string) => void takeEarlyRead(path) },
    { what: 'outdated', change: (path: string) => writeItems(disk, path, itemsOf('b')) },
    { what: 'outdated in the same pages', change: (path: string) => replaceIn(path, 'ue1', 'ue2') },
  ])('validation rereads vault.db if the preflight’s page list is $what', async ({ change }) => {
    const vault = await server();
    await vault.check();
    await change(vault.path);
    await vault.copy();
    const { share, next } = await vault.validate();
    expect(next).toBe('digest-again');
    expect(share).toBeGreaterThan(0.9);
    expect(share).toBeLessThan(2);
  });

  test('if the preflight has misread one page of vault.db, validation passes without reading the whole file again', async () => {
    const vault = await server();
    vault.old.isWrong = true;
    await vault.check();
    vault.old.isWrong = false;
    await vault.copy();
    const { share, next } = await vault.validate();
    expect(next).toBe('digest-again');
    expect(share).toBeLessThan(0.1);
  });

  test('validation fails if the copy has misread one page of vault.db', async () => {
    const vault = await server();
    await vault.check();
    vault.old.isWrong = true;
    await vault.copy();
    vault.old.isWrong = false;
    expect((await readFile(vault.staged)).includes('wrong1500')).toBe(true);
    expect(await vault.validate()).toMatchObject({ next: 'discard' });
  });

  test.each(['staged', 'parked'] as const)(
    'validation fails if a value in the %s vault.db has changed since the copy',
    async (file) => {
      const vault = await server();
      await vault.check();
      await vault.copy();
      await replaceIn(vault[file], 'value1500', 'value1501');
      expect(await vault.validate()).toMatchObject({ next: 'discard' });
    },
  );
});
