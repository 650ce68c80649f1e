/**
 * Keeps a replica with its process if its snapshots could not pass through the storage host. The
 * service will write its next snapshot as it wrote the last, and a refusal then would stop its
 * node.
 */
import { replicaText } from '../../core/ids.ts';
import { readHolder } from '../../storage/binding/record/holder-file.ts';
import { requireSupported } from '../../storage/snapshots/snapshot-listing.ts';
import { isListedDirectory, refuseOldClient } from '../protocol/whole-tree.ts';
import type { Hands } from './handover.ts';

/**
 * @param client.wholeTree whether the process sends and reads whole trees
 * @throws `snapshot.unsupported-file`, `snapshot.invalid-path`, `snapshot.file-missing`,
 *   `snapshot.client-too-old`
 */
export async function requireCarriedSnapshot(
  { store, families }: Hands,
  client: { readonly wholeTree: boolean },
): Promise<void> {
  const { files, directory, replica } = store;
  const holder = await readHolder(files, directory.holder);
  if (holder?.by !== 'process') return;
  const tree = await families.familyOf(holder.uris).surveySnapshot?.(holder.uris, { files });
  if (tree === undefined || tree === null) return;
  requireSupported(tree);
  if (client.wholeTree) return;
  const lost = tree.files.filter((file) => file.listing !== undefined || isListedDirectory(file));
  refuseOldClient(lost, { action: 'take over', replica: replicaText(replica) });
}
