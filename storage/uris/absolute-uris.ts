/**
 * Relative paths. They name a different location in each working directory, so no request and no
 * record may contain one. Commands make them absolute; everything else refuses them.
 */
import { fail } from '../../core/errors.ts';
import type { Family, InstanceUris } from '../contracts.ts';
import type { FamilyRegistry } from '../family-registry.ts';
import { pathsIn } from './instance-uris.ts';
import { requireUnambiguous } from './spaced-paths.ts';

/** `~`, `$HOME`, `${HOME}`: a shell replaces them, but not inside a URI or a file. */
const unexpanded = /^(?:\/?(~|\$\w+|\$\{\w+\})|(~\w+))(?=\/|$)/;

/**
 * The instance as it was typed, for another process.
 * @throws `uri.*`; `uri.invalid` for a path that is not absolute
 */
export function requestedUris(
  families: FamilyRegistry,
  given: string | InstanceUris,
): InstanceUris {
  const uris = typeof given === 'string' ? families.expand(given) : given;
  const hasPaths = families.familyOf(uris).places(uris).length > 0;
  for (const named of hasPaths ? namedUris(uris) : []) {
    const uri = typeof given === 'string' ? given : named;
    for (const path of pathsIn(named)) {
      requireExpanded(uri, path);
      if (path.startsWith('/')) continue;
      throw fail('uri.invalid', { uri, reason: `its path "${path}" must begin with "/"` });
    }
  }
  return uris;
}

/**
 * The instance with its relative paths, if it has any, resolved against this process's working
 * directory.
 * @throws `uri.*`; `uri.invalid` for a `~` or a variable that nobody has replaced, and where the
 *   working directory cannot be written in a URI of the family
 */
export function absoluteUris(families: FamilyRegistry, uris: InstanceUris): InstanceUris {
  const family = families.familyOf(uris);
  if (family.places(uris).length === 0) return uris;
  const named = namedUris(uris);
  const paths = named.flatMap((uri) => pathsIn(uri).map((path) => ({ uri, path })));
  for (const { uri, path } of paths) requireExpanded(uri, path);
  requireUnambiguous(family, uris);
  if (paths.every(({ path }) => path.startsWith('/'))) return uris;
  const absolute = family.relocate(uris, (path) => path);
  requireSamePlaces(family, { uris, absolute });
  return absolute;
}

/** braft drops white space from a path, so the working directory must have none. */
function requireSamePlaces(
  family: Family,
  { uris, absolute }: { readonly uris: InstanceUris; readonly absolute: InstanceUris },
): void {
  const found = family.places(absolute).map(({ path }) => path);
  const lost = family.places(uris).find(({ path }) => !found.includes(path));
  if (lost === undefined) return;
  const reason = `"${lost.path}" contains white space, which a ${family.name} path drops as braft does; use a directory without it`;
  throw fail('uri.invalid', { uri: uris.log, reason });
}

function namedUris({ log, meta, snapshot }: InstanceUris): string[] {
  return [log, meta, snapshot].filter((uri) => uri !== '');
}

function requireExpanded(uri: string, path: string): void {
  const [, found, user = found] = unexpanded.exec(path) ?? [];
  if (user === undefined) return;
  const reason = `"${user}" is not expanded in a URI, so write the full path`;
  throw fail('uri.invalid', { uri, reason });
}
