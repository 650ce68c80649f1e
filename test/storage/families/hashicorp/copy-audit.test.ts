/** A proof refuses a copy that has the right contents, but that bbolt could not use [EQ-3]. */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { hasCode } from '../../../../core/errors.ts';
import { digestInstance } from '../../../../storage/equivalence/state-digest.ts';
import type { Pace } from '../../../../storage/external-database.ts';
import { boltDatabase } from '../../../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../../storage/image/copy-state.ts';
import { runCli } from '../../../cli/run-cli.ts';
import { missing } from '../../../setup/toolchain.ts';
import { damaged, fieldsOf, valueOf, type Field } from './bolt-fields.ts';
import { opened, oracle, scratch } from './raft-directories.ts';

const pageSize = 4096;
const unpaced: Pace = async () => {};

function refused(error: unknown): false {
  if (hasCode(error, 'data.corrupt')) return false;
  throw error;
}

interface Copy {
  readonly path: string;
  readonly bytes: Buffer;
  /** Puts these bytes in the copy's place. */
  isProven(bytes: Buffer): Promise<boolean>;
}

async function copyOfVaultDb(): Promise<Copy> {
  const source = { files, path: join(await scratch(), 'vault.db') };
  const path = `${source.path}.new`;
  await oracle('fill-buckets', source.path, 30, 3000, 2);
  const target = await files.open(path, 'create-exclusive');
  await boltDatabase.rewrite(source, unpaced, target);
  await target.close();
  return {
    path,
    bytes: readFileSync(path),
    isProven: async (bytes) => {
      writeFileSync(path, bytes);
      const copy = { files, path, isCopy: true };
      return Boolean(await boltDatabase.compare?.(copy, source, unpaced).catch(refused));
    },
  };
}

async function copyOfLog(format: string, name: string): Promise<Copy> {
  const [root, families] = [await scratch(), defaultFamilies()];
  const [source, uris] = [`boltdb://${root}/source`, families.expand(`${format}://${root}/copy`)];
  await oracle('fill', 'boltdb', `${root}/source`, 80, 900);
  const staging = await families.stage(uris, { files });
  await opened(source, (instance) => copyState(instance, staging, {}));
  await staging.publish();
  const { root: digest } = await opened(source, (instance) => digestInstance(instance, {}));
  const path = `${root}/copy/${name}`;
  const isEqual = async (): Promise<boolean> => {
    const copy = await families.open(uris, 'read-only', { files, readsAll: true, isCopy: true });
    try {
      return (await digestInstance(copy, {})).root === digest;
    } finally {
      await copy.close();
    }
  };
  return {
    path,
    bytes: readFileSync(path),
    isProven: (bytes) => {
      writeFileSync(path, bytes);
      return isEqual().catch(refused);
    },
  };
}

function fieldAt(bytes: Buffer, name: string, nth = 0): Field {
  const field = fieldsOf(bytes).filter((one) => one.name === name)[nth];
  if (field === undefined) throw new Error(`the file has no ${name}`);
  return field;
}

/** Makes the list of free pages name only these. */
function listing(bytes: Buffer, pages: readonly bigint[]): Buffer {
  const start = pageSize * Number(valueOf(bytes, fieldAt(bytes, 'newer meta freelist')));
  const changed = Buffer.from(bytes);
  changed.writeUInt16LE(pages.length, start + 10);
  for (const [i, page] of pages.entries()) changed.writeBigUInt64LE(page, start + 16 + 8 * i);
  return changed;
}

const vaultDb = ['vault.db', copyOfVaultDb] as const;
const raftDb = ['raft.db', () => copyOfLog('boltdb', 'raft.db')] as const;
const walMeta = ['wal-meta.db', () => copyOfLog('wal', 'wal/wal-meta.db')] as const;

describe.skipIf(missing('go'))('a new copy [EQ-3]', () => {
  test.each([vaultDb, raftDb, walMeta])(
    'of %s with any page zeroed is refused, or bbolt can write to it',
    async (_, makeCopy) => {
      const copy = await makeCopy();
      const freelist = await withBoltFile(files, copy.path, async ({ meta }) => meta.freelist);
      const proven: (number | null)[] = [];
      for (const page of [null, ...Array(copy.bytes.length / pageSize).keys()]) {
        const bytes = Buffer.from(copy.bytes);
        if (page !== null) bytes.fill(0, page * pageSize, (page + 1) * pageSize);
        if (!(await copy.isProven(bytes))) continue;
        proven.push(page);
        await oracle('write-and-check', copy.path);
      }
      expect(proven).toContain(null);
      expect(proven).not.toContain(freelist);
    },
  );

  test.each([vaultDb, raftDb])(
    'of %s is refused for each flaw that would let a write destroy data',
    async (_, makeCopy) => {
      const copy = await makeCopy();
      const { bytes } = copy;
      const changed = (name: string, by: bigint, nth = 0): Buffer => {
        const field = fieldAt(bytes, name, nth);
        return damaged(bytes, field, valueOf(bytes, field) + by, true);
      };
      const leaf = valueOf(bytes, fieldAt(bytes, 'branch child'));
      const firstLeaf = { name: 'overflow', at: Number(leaf) * pageSize + 12, bytes: 4 };
      const flaws = {
        'a leaf is listed as free': listing(bytes, [leaf]),
        'a meta page is listed as free': listing(bytes, [1n]),
        'a page beyond the end is listed as free': listing(bytes, [2n ** 60n]),
        'a leaf claims the next page': damaged(bytes, firstLeaf, valueOf(bytes, firstLeaf) + 1n),
        'a branch has a lower key than its child': changed('branch key size', -1n),
        'the file ends before its last page': changed('newer meta end', 1n),
        'the list is at another page': changed('newer meta freelist', -1n),
      };
      for (const [flaw, flawed] of Object.entries(flaws))
        expect(await copy.isProven(flawed), flaw).toBe(false);
    },
  );

  test.each([
    ['boltdb', 'raft.db'],
    ['wal', 'wal/wal-meta.db'],
  ])('of %s with a damaged list of free pages is named by verify', async (format, name) => {
    const { path, bytes } = await copyOfLog(format, name);
    const root = path.slice(0, -`/copy/${name}`.length);
    const sides = [`boltdb://${root}/source`, `${format}://${root}/copy`];
    const verify = async (content: Buffer, args: string[]): Promise<string> => {
      writeFileSync(path, content);
      const { code, stdout, stderr } = await runCli(['verify', ...args]);
      return `${code} ${stdout.toString()}${stderr}`;
    };
    const list = pageSize * Number(valueOf(bytes, fieldAt(bytes, 'newer meta freelist')));
    const zeroed = Buffer.from(bytes).fill(0, list, list + pageSize);
    const inUse = listing(bytes, [valueOf(bytes, fieldAt(bytes, 'newer meta root'))]);
    const named = new RegExp(`^[1-9] error .data.corrupt.*${path}`);
    expect(await verify(bytes, sides)).toMatch(/^0 equal/);
    expect(await verify(zeroed, sides)).toMatch(named);
    expect(await verify(inUse, sides.toReversed())).toMatch(named);
    expect(await verify(zeroed, [...sides, '--force'])).toMatch(/^0 equal/);
  });

  test('that is in use is refused if its free list names a leaf, but not for a torn meta page', async () => {
    const { path, bytes } = await copyOfLog('boltdb', 'raft.db');
    const families = defaultFamilies();
    const uris = families.expand(`boltdb://${dirname(path)}`);
    const opens = async (content: Buffer): Promise<boolean> => {
      writeFileSync(path, content);
      const context = { files, readsAll: true, peeks: true, isAudited: true };
      const instance = await families.open(uris, 'read-only', context).catch(refused);
      if (instance !== false) await instance.close();
      return instance !== false;
    };
    const older = fieldAt(bytes, 'older meta root').at;
    expect(await opens(Buffer.from(bytes).fill(0xff, older, older + 16))).toBe(true);
    const leaf = valueOf(bytes, fieldAt(bytes, 'branch child', 2));
    expect(await opens(listing(bytes, [leaf]))).toBe(false);
  });

  test('is refused for a page that is neither in use nor free, which a source may have', async () => {
    const copy = await copyOfVaultDb();
    const { bytes, path } = copy;
    const end = fieldAt(bytes, 'newer meta end');
    const longer = Buffer.concat([bytes, Buffer.alloc(pageSize)]);
    expect(await copy.isProven(longer)).toBe(true);
    expect(await copy.isProven(damaged(longer, end, valueOf(bytes, end) + 1n, true))).toBe(false);
    const [source, asCopy] = [
      { files, path },
      { files, path, isCopy: true },
    ];
    const lost = `page ${valueOf(bytes, end)} is neither in use nor free`;
    await boltDatabase.digest(source, unpaced);
    await expect(boltDatabase.digest(asCopy, unpaced)).rejects.toThrow(lost);
    await expect(boltDatabase.compare?.(source, asCopy, unpaced)).rejects.toThrow(lost);
  });

  test('gets a correct list of free pages even if that of its source is damaged', async () => {
    const { path, bytes } = await copyOfVaultDb();
    const before = await boltDatabase.digest({ files, path }, unpaced);
    writeFileSync(path, listing(bytes, [2n]));
    expect(await boltDatabase.digest({ files, path }, unpaced)).toEqual(before);
    await expect(boltDatabase.digest({ files, path, isCopy: true }, unpaced)).rejects.toThrow(
      'page 2 is used twice, or is wrongly listed as free',
    );
  });
});
