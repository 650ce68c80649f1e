import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { withoutDeletedCopies } from '../../cli/connection/machine-record.ts';
import { bindingRecordSchema } from '../../schemas/binding-record.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';

test('a status lists only those copies as aside that still exist', async () => {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-aside-'));
  onTestFinished(() => rm(root, { recursive: true }));
  await mkdir(join(root, 'log.quorumshift-kept'));
  const uris = defaultFamilies().expand(`local://${root}`);
  const leftAside = ['kept', 'deleted'].map((tag) => ({ kind: 'instance', uris, tag, why: '' }));
  const last = { step: 1, did: 'probe', next: 'ended', outcome: 'done', info: {} };
  const record = bindingRecordSchema.parse({
    format: 'quorumshift-binding/1',
    replica: { cluster: 'kv', member: 'n1' },
    ...{ revision: 1, generation: 1, lease: 0, token: { lease: 0, step: 0, attempt: 0 } },
    primary: { uris, parkedTag: null },
    migration: null,
    lastEnded: { id: 'm1', inputDigest: '', result: 'rolled-back', last, leftAside, at: '' },
  });
  const { lastEnded } = await withoutDeletedCopies(record);
  expect(lastEnded?.leftAside.map(({ tag }) => tag)).toEqual(['kept']);
});
