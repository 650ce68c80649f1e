/** The comparison of two `vault.db` files, which reads them in many pieces. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { boltDatabase } from '../../storage/families/hashicorp/bbolt/bolt-database.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { scratch } from '../storage/families/hashicorp/raft-directories.ts';
import { writeItems, writeSecret } from '../storage/families/hashicorp/vault-db-file.ts';

const parts = ['early', 'middle', 'late'];

const compare = (one: string, other: string) =>
  boltDatabase.compare?.({ files, path: one }, { files, path: other }, async () => {});

test.each(parts)('one changed bit in the %s part is a difference [CUT-17] [EQ-3]', async (part) => {
  const path = join(await scratch(), 'vault.db');
  const changed = `${path}.changed`;
  await writeSecret(files, path, parts.join('.'.repeat(1_500_000)));
  const bytes = await readFile(path);
  const at = bytes.indexOf(part);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  await writeFile(changed, bytes);
  expect(await compare(path, path)).toMatchObject({ keys: 1 });
  expect([await compare(path, changed), await compare(changed, path)]).toEqual([null, null]);
});

const nameOf = (i: number): string => `key${100 + i}`;

test('a key that equals its neighbor is damage, in a leaf and in any branch [CUT-17]', async () => {
  const path = join(await scratch(), 'vault.db');
  // Long keys make a high tree, whose leaves take several reads.
  const items = Array.from({ length: 80 }, (_, i) => ({
    key: nameOf(i).padEnd(900),
    value: Buffer.alloc(900),
  }));
  await writeItems(files, path, items);
  expect(await compare(path, path)).toMatchObject({ keys: items.length });
  const text = await readFile(path, 'latin1');
  const handle = await files.open(path, 'read-write');
  onTestFinished(() => handle.close());
  for (let i = 1; i < items.length - 1; i += 1) {
    for (const { index } of text.matchAll(new RegExp(nameOf(i), 'g'))) {
      for (const neighbor of [i - 1, i + 1]) {
        await handle.write(Buffer.from(nameOf(neighbor)), index);
        await expect(compare(path, path), `${i} at ${index}`).rejects.toThrow('out of order');
      }
      await handle.write(Buffer.from(nameOf(i)), index);
    }
  }
});
