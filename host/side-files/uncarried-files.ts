/** Finds a program's file that only the side to be given up has (CUT-23). */
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import { urisBehindFences } from '../../storage/binding/fences/find-fenced-instance.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { otherFilesOf } from '../../storage/binding/locations/other-files.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { readLedger } from '../../storage/binding/record/side-file-ledger.ts';
import type { Instance } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { isSameContent, refuseStrays, sideFilesOf } from '../../storage/side-files.ts';
import { isCopy } from './newer-version.ts';

interface Replica {
  readonly families: FamilyRegistry;
  readonly store: RecordStore;
  readonly primary: Instance;
}

/**
 * Checks that the mirror, or the former mirror, holds nothing but its Raft state and copies.
 * @param isCarried its side files have just been carried, so only stray files count
 * @throws `instance.stray-file`, `mirror.file-in-the-way`
 */
export async function requireNothingUncarried(
  { families, store, primary }: Replica,
  { isCarried = false } = {},
): Promise<void> {
  const record = await store.read();
  const ref = (record?.mirror ?? record?.former)?.ref;
  if (record === null || ref === undefined) return;
  const where = { families, files: store.files };
  const uris = await urisBehindFences(where, urisNow(families, ref));
  if (uris === null) return;
  const { sideFiles, strays } = await otherFilesOf(where, uris);
  refuseStrays(ref.uris.log, strays);
  if (isCarried || sideFiles.size === 0) return;
  const ledger = await readLedger(store, [record.primary.uris.log, ref.uris.log]);
  const held = sideFilesOf(primary.state().meta);
  const [directory = ''] = ownPaths(families, uris);
  const reason =
    'it was written into a copy that is unfinished or damaged, and no other copy has it';
  for (const [name, bytes] of sideFiles) {
    const entry = ledger?.entries.find((one) => one.name === name);
    if (isSameContent(bytes, held.get(name)) || isCopy(bytes, entry)) continue;
    throw fail('mirror.file-in-the-way', { path: join(directory, name), reason });
  }
}
