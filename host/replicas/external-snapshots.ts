/**
 * Snapshots that a Raft process keeps itself, outside the storage host that has its log. No copy
 * includes them, and the state could not start from another location without them. Such a replica
 * is therefore served but not migrated, and a location with another process's snapshots is not
 * moved aside or deleted.
 */
import { fail, hasCode } from '../../core/errors.ts';
import { describeHolders, findHolders } from '../../storage/binding/fences/open-files.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { cutOf, missingEntries } from '../../storage/state-judge.ts';

export interface OwnSnapshots {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly replica: string;
  /** A description of the refused action. */
  readonly action: string;
}

/**
 * Checks that the instance has the snapshot that its log follows. No snapshot may be in the middle
 * of being published.
 * @throws `snapshot.kept-elsewhere`
 */
export async function requireOwnSnapshots(given: OwnSnapshots, instance: Instance): Promise<void> {
  const state = instance.state();
  await requireNoNewerSnapshot(given, instance.uris, state.snapshot?.lastIncludedIndex ?? 0n);
  // An instance without a snapshot location has declared that its snapshots are elsewhere.
  const missing = instance.uris.snapshot === '' ? null : missingEntries(cutOf(state));
  if (missing === null) return;
  const { action, replica } = given;
  throw fail('snapshot.kept-elsewhere', { action, replica, actual: missing.join('; ') });
}

/** @throws `snapshot.kept-elsewhere` */
export async function requireNoNewerSnapshot(
  { files, families, action, replica }: OwnSnapshots,
  uris: InstanceUris,
  index: bigint,
): Promise<void> {
  const looked = families.familyOf(uris).newerSnapshot?.(uris, index, { files });
  const path = await looked?.catch((error: unknown) => {
    // An interrupted attempt has already moved it aside, and no process writes behind a fence.
    if (hasCode(error, 'instance.fenced')) return null;
    throw error;
  });
  if (path === undefined || path === null) return;
  const actual = `another process has written ${path}`;
  throw fail('snapshot.kept-elsewhere', { action, replica, actual });
}

/** @throws `instance.locked` while another process has files open at the paths */
export async function requireClosed(
  places: readonly string[],
  { action, replica }: Pick<OwnSnapshots, 'action' | 'replica'>,
): Promise<void> {
  const holders = await findHolders(places, { mayNotLook: 'pass-over', inUse: true });
  if (holders.length === 0) return;
  throw fail('instance.locked', { action, instance: replica, holder: describeHolders(holders) });
}
