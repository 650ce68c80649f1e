/** What the program of `program.ts` and its tests agree on. */
import { join } from 'node:path';

import { EntryType } from '../../../storage/entry-batch.ts';
import type { ModelMutation } from '../../../storage/testing/state-model.ts';

export const service = { uid: 64_001, gid: 64_002 };

/** Provides the family `renamed`. */
export const familyModule = join(
  import.meta.dirname,
  '../../storage/families/modules/renamed-family.js',
);

/** An entry that every family holds: hashicorp/raft's command with one byte of data. */
export function command(index: bigint): ModelMutation {
  const payload = Buffer.concat([Buffer.of(1, 0, 4), Buffer.alloc(17), Buffer.of(7)]);
  const list = [{ index, term: 1n, type: EntryType.DATA, payload }];
  return { entries: { after: index - 1n, list }, meta: { term: 1n } };
}
