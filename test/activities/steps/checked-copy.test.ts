import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { voteA } from '../../../storage/testing/conformance-env.ts';
import { TwoDisks } from './two-disks.ts';

test('a source whose term is below its log’s fails in the copy, also when that resumes [I5]', async () => {
  const disks = await TwoDisks.create({ from: 'local', to: 'local' });
  const [own, other] = [join(disks.path('old'), 'a'), join(disks.path('old'), 'other')];
  const older = [{ meta: { term: 1n, votedFor: voteA } }];
  await disks.write(defaultFamilies().expand(`local://${other}`), older, 'create');
  await rm(join(own, 'raft_meta'), { recursive: true });
  await rename(join(other, 'raft_meta'), join(own, 'raft_meta'));
  for (let attempt = 1; attempt <= 2; attempt += 1) {
    expect((await disks.runToWait()).message).toMatch(
      /the stored term is 1, but the log has term 2/,
    );
    expect((await disks.record()).migration?.phase).toBe('copy');
  }
});
