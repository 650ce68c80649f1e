/**
 * Opens an instance that a person has named. Under the scheme of another family, sound storage
 * looks damaged, and the remedy for damage would cost the replica its state.
 */
import { posix } from 'node:path';

import { fail, hasCode, isNoInstance } from '../../core/errors.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { Instance, InstanceUris, OpenContext } from '../contracts.ts';
import type { FamilyRegistry } from '../family-registry.ts';
import { isBolt } from '../files/bolt-magic.ts';
import { readWhole } from '../files/durable-files.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { rawVoteKeys } from '../meta-rules.ts';
import { namesIn } from '../side-files.ts';
import { markedScheme } from '../files/family-marker.ts';
import { parseUri, withoutOptions } from './instance-uris.ts';

/** The errors that opening under a wrong name produces. */
const doubtful = [
  'data.corrupt',
  'instance.missing',
  'instance.unknown-layout',
  'io.failed',
] as const;

const maxStableStoreBytes = 1024 * 1024;

/** Read-only. @throws `instance.misnamed`, and what the family throws */
export async function openNamed(
  families: FamilyRegistry,
  uris: InstanceUris,
  context: OpenContext,
): Promise<Instance> {
  try {
    return await families.open(uris, 'read-only', context);
  } catch (error) {
    if (doubtful.some((code) => hasCode(error, code))) {
      await requireOwnName(families, uris, context, error);
    }
    throw error;
  }
}

/** @throws `instance.misnamed` or `instance.unknown-layout` if other storage is at the path */
export async function requireOwnName(
  families: FamilyRegistry,
  uris: InstanceUris,
  context: OpenContext,
  cause?: unknown,
): Promise<void> {
  const actual = await otherName(families, uris, context);
  const instance = instanceText(uris);
  if (actual !== null) throw fail('instance.misnamed', { instance, actual }, { cause });
  if (cause !== undefined && !isNoInstance(cause)) return;
  const store = await stableStoreIn(context.files, parseUri(withoutOptions(instance)).parameter);
  if (store === null) return;
  const found = `a hashicorp/raft service keeps its term and vote in ${store}`;
  throw fail('instance.unknown-layout', { instance, actual: found }, { cause });
}

/** Finds a small BoltDB file with hashicorp/raft's term, under a name that no family reads. */
async function stableStoreIn(files: FileLayer, directory: string): Promise<string | null> {
  for (const name of await namesIn(files, directory)) {
    const path = posix.join(directory, name);
    if (name.startsWith('raft.db') || (await files.stat(path))?.kind !== 'file') continue;
    // A service's other files may be large or private.
    const bytes = await readWhole(files, path, maxStableStoreBytes).catch(() => null);
    if (bytes !== null && isBolt(bytes) && bytes.includes(rawVoteKeys.currentTerm)) return name;
  }
  return null;
}

/**
 * A name under which it opens: with another scheme, or without the `log` of its directory. That may
 * be the scheme of a module that is not loaded. Null if there is none.
 */
async function otherName(
  families: FamilyRegistry,
  uris: InstanceUris,
  { files }: OpenContext,
): Promise<string | null> {
  const named = families.familyOf(uris);
  const short = instanceText(uris);
  // Paths that were named one by one have no other name.
  if (short === uris.log && uris.meta !== uris.log) return null;
  const { scheme, parameter } = parseUri(short);
  const others = families.families.filter((family) => family !== named);
  const names = others.map(({ schemes }) => `${schemes[0]}://${parameter}`);
  if (posix.basename(parameter) === 'log') names.push(`${scheme}://${posix.dirname(parameter)}`);
  for (const name of names) if (await opens(families, name, { files })) return name;
  const directory = parseUri(withoutOptions(short)).parameter;
  const marked = await markedScheme(files, directory);
  return marked === null || named.schemes.includes(marked) ? null : `${marked}://${directory}`;
}

async function opens(
  families: FamilyRegistry,
  uri: string,
  context: OpenContext,
): Promise<boolean> {
  try {
    await (await families.open(families.expand(uri), 'read-only', context)).close();
    return true;
  } catch (error) {
    // A process that runs on the instance has opened it under this name.
    return hasCode(error, 'instance.locked');
  }
}
