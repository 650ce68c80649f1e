/**
 * braft's storage URIs as paths. `local://DIR` names a directory for each of log, metadata and
 * snapshot; metadata may also be `local-merged://DIR`, a LevelDB shared by groups, or
 * `local-mixed://merged_path=DIR&&single_path=DIR`, which braft writes to both.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { InstancePlace, InstanceUris } from '../../contracts.ts';
import { absolutePath, parseUri, pathsIn } from '../../uris/instance-uris.ts';
import { requireOneReading, withoutSpace } from '../../uris/spaced-paths.ts';

export const localScheme = 'local';
export const mergedScheme = 'local-merged';
export const mixedScheme = 'local-mixed';

/**
 * Where the metadata is stored: in a file of its own, in a LevelDB under the group's key, or in
 * both.
 */
export interface MetaPlace {
  readonly kind: 'single' | 'merged' | 'mixed';
  /** Directory of `raft_meta`; null for merged. */
  readonly directory: string | null;
  /** Directory of the LevelDB; null for single. */
  readonly database: string | null;
}

/** The paths of an instance; `snapshot` is null where the replica keeps none. All absolute. */
export interface LocalPlaces {
  readonly log: string;
  readonly meta: MetaPlace;
  readonly snapshot: string | null;
}

/** @throws `uri.invalid`, `uri.group-missing` */
export function localPlaces(uris: InstanceUris): LocalPlaces {
  requireLocal(uris.log);
  if (uris.snapshot !== '') requireLocal(uris.snapshot);
  const meta = metaPlace(uris.meta);
  if (meta.kind !== 'single' && uris.groupId === undefined) {
    throw fail('uri.group-missing', { uri: uris.meta });
  }
  return {
    log: onePath(uris.log),
    meta,
    snapshot: uris.snapshot === '' ? null : onePath(uris.snapshot),
  };
}

function requireLocal(uri: string): void {
  if (parseUri(uri).scheme === localScheme) return;
  throw fail('uri.invalid', { uri, reason: 'only metadata can have this scheme' });
}

function localPath(typed: string): string {
  return absolutePath(withoutSpace(typed));
}

function onePath(uri: string): string {
  return localPath(parseUri(uri).parameter);
}

function metaPlace(uri: string): MetaPlace {
  const { scheme } = parseUri(uri);
  if (scheme === localScheme) return { kind: 'single', directory: onePath(uri), database: null };
  if (scheme === mergedScheme) return { kind: 'merged', directory: null, database: onePath(uri) };
  if (scheme !== mixedScheme) throw fail('uri.invalid', { uri, reason: 'its scheme is not local' });
  const [merged, single] = pathsIn(uri).map(localPath);
  if (merged === undefined || single === undefined) {
    throw fail('uri.invalid', {
      uri,
      reason: 'it does not have the form merged_path=DIR&&single_path=DIR',
    });
  }
  return { kind: 'mixed', directory: single, database: merged };
}

/**
 * `local://DIR` as the three URIs below DIR that braft's examples use.
 * @throws `uri.invalid`, `uri.ambiguous`
 */
export function expandLocal(uri: string): InstanceUris {
  const { scheme, parameter } = parseUri(uri);
  if (scheme !== localScheme) {
    throw fail('uri.invalid', { uri, reason: 'only local:// has a short form' });
  }
  requireOneReading(uri, parameter);
  const base = withoutSpace(parameter).replace(/\/+$/, '');
  const below = (name: string) => `${localScheme}://${base}/${name}`;
  return { log: below('log'), meta: below('raft_meta'), snapshot: below('snapshot') };
}

/** The instance's directories; a LevelDB is shared with other groups. */
export function instancePlaces(uris: InstanceUris): InstancePlace[] {
  const { log, meta, snapshot } = localPlaces(uris);
  const found: InstancePlace[] = [{ role: 'log', path: log, shared: false }];
  if (meta.directory !== null) found.push({ role: 'meta', path: meta.directory, shared: false });
  if (meta.database !== null) found.push({ role: 'meta', path: meta.database, shared: true });
  if (snapshot !== null) found.push({ role: 'snapshot', path: snapshot, shared: false });
  return found;
}

/** The same instance with every directory of its own moved; a LevelDB stays. */
export function relocateLocal(uris: InstanceUris, move: (path: string) => string): InstanceUris {
  const { log, meta, snapshot } = localPlaces(uris);
  const moved = (path: string) => `${localScheme}://${move(path)}`;
  const metaUri = () => {
    if (meta.directory === null) return `${mergedScheme}://${meta.database}`;
    if (meta.database === null) return moved(meta.directory);
    return `${mixedScheme}://merged_path=${meta.database}&&single_path=${move(meta.directory)}`;
  };
  return {
    ...uris,
    log: moved(log),
    meta: metaUri(),
    snapshot: snapshot === null ? '' : moved(snapshot),
  };
}

export const raftMetaName = 'raft_meta';

/** braft's file inside the metadata directory. */
export function raftMetaPath(directory: string): string {
  return join(directory, raftMetaName);
}
