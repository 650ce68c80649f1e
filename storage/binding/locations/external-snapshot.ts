/** A snapshot that a program keeps outside its instance, as Vault does. No copy carries it. */
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';

interface Context {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

export interface LeftBehind {
  /** Whether the target has no such file. Otherwise it has another one, which may be older. */
  readonly isMissing: boolean;
  readonly reason: string;
  readonly remedy: string;
}

/** Null if the source has none, or the program finds the same file when it runs on the target. */
export async function snapshotLeftBehind(
  { files, families }: Context,
  { source, target }: { readonly source: InstanceUris; readonly target: InstanceUris },
): Promise<LeftBehind | null> {
  const [from, to] = [source, target].map((uris) =>
    families.familyOf(uris).externalSnapshot?.(uris),
  );
  if (from === undefined || to === undefined) return null;
  const statOf = async (path: string) => files.stat(await files.realPath(path).catch(() => path));
  const [own, other] = await Promise.all([statOf(from), statOf(to)]);
  if (own === null || (own.device === other?.device && own.inode === other.inode)) return null;
  const isMissing = other?.kind !== 'file' || other.bytes === 0;
  const result = isMissing ? `the server starts uninitialized without ${to}` : `${to} may be older`;
  return {
    isMissing,
    reason: `${from} is not copied, and ${result}`,
    remedy: `copy it to ${to} while the server is stopped, or migrate in place`,
  };
}
