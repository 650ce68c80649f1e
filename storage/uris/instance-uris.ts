/**
 * Storage URIs, in braft's form: `<scheme>://<parameter>`, split at the first `://`; the scheme is
 * trimmed and of any letter case, nothing is decoded (docs/internals/image-format.md names the
 * source). A short form names all three locations of an instance at once.
 */
import { lstatSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

import { fail } from '../../core/errors.ts';
import { isErrno } from '../files/durable-files.ts';

export interface StorageUri {
  /** In lower case. */
  readonly scheme: string;
  /** As typed. */
  readonly parameter: string;
}

/** @throws `uri.invalid` */
export function parseUri(uri: string): StorageUri {
  const split = uri.indexOf('://');
  if (split < 0) throw fail('uri.invalid', { uri, reason: 'it has no "://"' });
  const scheme = uri.slice(0, split).trim().toLowerCase();
  const parameter = uri.slice(split + 3);
  if (scheme === '') throw fail('uri.invalid', { uri, reason: 'its scheme is empty' });
  if (parameter.trim() === '') {
    throw fail('uri.invalid', { uri, reason: 'nothing follows "://"' });
  }
  return { scheme, parameter };
}

/** Whether a family could have this scheme (RFC 3986, in lower case). */
export function isScheme(scheme: string): boolean {
  return /^[a-z][a-z0-9+.-]{0,63}$/.test(scheme);
}

/**
 * The URI without the options at its end. They say how a family reads a directory, and are not part
 * of an instance's path or identity.
 */
export function withoutOptions(uri: string): string {
  return uri.replace(/\?(?:snapshots|numbers|bytes)=.*$/s, '');
}

/** The paths in a URI, as typed: one, or those of braft's `merged_path=DIR&&single_path=DIR`. */
export function pathsIn(uri: string): readonly string[] {
  const parameter = withoutOptions(parseUri(uri).parameter);
  const [, merged, single] = /merged_path=(.+?)&&single_path=(.+)$/s.exec(parameter) ?? [];
  return merged === undefined || single === undefined ? [parameter] : [merged, single];
}

/**
 * The absolute path that a typed one names; relative ones start at the working directory. `..`
 * leads out of the directory that a link before it leads to, as for the kernel. Only in that case
 * is the disk read, synchronously, since all other URI handling is pure.
 * @throws `uri.invalid` where that link leads nowhere
 */
export function absolutePath(typed: string): string {
  const names = typed.split('/');
  if (!names.includes('..')) return resolve(typed);
  let path = typed.startsWith('/') ? '/' : process.cwd();
  for (const name of names) path = name === '..' ? dirname(followed(path)) : join(path, name);
  return path;
}

function followed(path: string): string {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat?.isSymbolicLink() !== true) return path;
  try {
    return realpathSync(path);
  } catch (error) {
    if (!isErrno(error, 'ENOENT')) throw error;
    throw fail('uri.invalid', {
      uri: path,
      reason: 'the path has ".." after a dangling symbolic link',
    });
  }
}
