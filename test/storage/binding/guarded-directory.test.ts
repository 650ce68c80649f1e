import { execFileSync } from 'node:child_process';
import { readdir } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { isReusable, removeGuards } from '../../../storage/binding/fences/guarded-directory.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { formats, opened, scratch } from '../families/hashicorp/raft-directories.ts';

test('a guarded directory of 0.9.0 is still a fence, and belongs to its replica [CUT-7]', async () => {
  const root = await scratch();
  execFileSync('tar', ['-xzf', 'test/golden/guarded-directory-1.tar.gz', '-C', root]);
  const path = `${root}/raft`;
  for (const format of formats)
    await expect(opened(`${format}://${path}`, () => {})).rejects.toMatchObject({
      code: 'instance.fenced',
    });
  expect(await isReusable(files, path, 'kv/n2')).toBe(false);
  expect(await isReusable(files, path, 'kv/n1')).toBe(true);
  await removeGuards(files, path, 'kv/n1');
  expect(await readdir(path)).toEqual([]);
});
