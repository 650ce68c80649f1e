/**
 * braft drops white space from a path, so `local:///data/my kv` is `/data/mykv`. Where a directory
 * `/data/my kv` exists, the person may have meant that one, and only they can tell.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import type { Family, InstanceUris } from '../contracts.ts';
import { isErrno } from '../files/durable-files.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { absolutePath, pathsIn } from './instance-uris.ts';

/** The white space of C's isspace. braft drops it anywhere in a path, and nothing else. */
const whiteSpace = /[ \t\n\v\f\r]/g;

export function withoutSpace(path: string): string {
  return path.replaceAll(whiteSpace, '');
}

/**
 * For a path from which white space is dropped. Looks at the disk only if it has some.
 * @throws `uri.ambiguous` if the part of it that has white space exists as it was typed
 */
export function requireOneReading(uri: string, typed: string): void {
  const names = typed.split('/');
  const first = names.findIndex((name) => withoutSpace(name) !== name);
  const spaced = names.slice(0, first + 1).join('/');
  if (first < 0 || !existsSync(spaced)) return;
  throw fail('uri.ambiguous', { uri, read: withoutSpace(spaced), typed: spaced });
}

/** The same for each path of the instance from which its family drops white space. */
export function requireUnambiguous(family: Family, uris: InstanceUris): void {
  const places = family.places(uris).map(({ path }) => path);
  if (places.length === 0) return;
  for (const uri of [uris.log, uris.meta, uris.snapshot].filter((named) => named !== '')) {
    const dropped = pathsIn(uri).filter((typed) => !places.includes(absolutePath(typed)));
    for (const typed of dropped) requireOneReading(uri, typed);
  }
}

/**
 * A directory with white space in its name that the family reads as a part of the instance's path.
 * A short URI has lost its white space when it arrives from another machine, so this is all that an
 * agent can find out.
 */
export async function spacedTwin(
  { family, files }: { readonly family: Family; readonly files: FileLayer },
  uris: InstanceUris,
): Promise<{ readonly read: string; readonly typed: string } | null> {
  const spacedUris = family.relocate(uris, (path) => `${path} `);
  const [place] = family.places(uris);
  if (place === undefined || family.places(spacedUris)[0]?.path !== place.path) return null;
  let parent = '/';
  for (const name of place.path.split('/').slice(1)) {
    const names = await files.list(parent).catch(noneIfUnlisted);
    const twin = names.find((other) => other !== name && withoutSpace(other) === name);
    if (twin !== undefined) return { read: join(parent, name), typed: join(parent, twin) };
    parent = join(parent, name);
  }
  return null;
}

function noneIfUnlisted(error: unknown): string[] {
  if (['ENOENT', 'ENOTDIR', 'EACCES'].some((code) => isErrno(error, code))) return [];
  throw error;
}
