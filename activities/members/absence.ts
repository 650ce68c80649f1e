/**
 * Confirms that a node has no process (AVAIL-2). A node that does not answer may still vote, so the
 * evidence is its storage: a Raft program keeps its log open, or a session with the storage host.
 */
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { lockingProcess } from '../../storage/binding/fences/program-lock.ts';
import { holdsAnything } from '../../storage/binding/locations/location-marker.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { checkRoots, recordStore, type ReadingContext } from '../agent-context.ts';

/** A storage host that hangs must not keep the agent from reporting its member. */
const hostAnswerMs = 2_000;

export type AbsenceCheck = typeof hasNoProcess;

/** False if that cannot be found out. */
export async function hasNoProcess(
  context: ReadingContext,
  { replica, uris }: { readonly replica: ReplicaName; readonly uris: InstanceUris },
): Promise<boolean> {
  try {
    await checkRoots(context, [uris]);
    const { files, directory } = recordStore(context, { replica });
    // Only a storage host creates this lock.
    if ((await files.stat(directory.lock)) === null) return await isUnused(context, uris);
    const { hasSession, withProcess } = await AdminClient.use(
      { socket: context.config.hostAdminSocket, signal: AbortSignal.timeout(hostAnswerMs) },
      (client) => client.show(replicaText(replica)),
    );
    return withProcess ? await isUnused(context, uris) : !hasSession;
  } catch {
    return false;
  }
}

async function isUnused(context: ReadingContext, uris: InstanceUris): Promise<boolean> {
  const { files, families } = context;
  const paths = ownPaths(families, uris);
  // A process may still run on files that are no longer at these paths.
  if (!(await holdsAnything(files, paths))) return false;
  if (await isLocked(context, uris)) return false;
  const locked = families.familyOf(uris).programLock?.(uris);
  // A program's lock also shows the processes that the agent cannot inspect.
  const mayNotLook = locked === undefined ? 'refuse' : 'pass-over';
  return (await context.findHolders(paths, { mayNotLook })).length === 0;
}

export async function isLocked(
  { files, families }: ReadingContext,
  uris: InstanceUris,
): Promise<boolean> {
  const locked = families.familyOf(uris).programLock?.(uris);
  return locked !== undefined && (await lockingProcess(files, locked)) !== null;
}
