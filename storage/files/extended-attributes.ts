/**
 * Extended attributes of files and directories (xattr(7)), for which Node has no binding. No call
 * follows a symbolic link. Values are in base64, so that they can be compared and stored as JSON.
 */
import koffi from 'koffi';

import { libcFunction } from '../os/libc.ts';
import type { Attributes } from './file-layer.ts';

/** XATTR_SIZE_MAX and XATTR_LIST_MAX of <linux/limits.h>. All calls are synchronous. */
const scratch = Buffer.alloc(65_536);

const errnoNames = new Map(Object.entries(koffi.os.errno).map(([name, value]) => [value, name]));
const llistxattr = libcFunction('long llistxattr(const char *path, void *list, size_t size)');
const lgetxattr = libcFunction(
  'long lgetxattr(const char *path, const char *name, void *value, size_t size)',
);
const fsetxattr = libcFunction(
  'int fsetxattr(int fd, const char *name, const void *value, size_t size, int flags)',
);

/** The errors that mean that there is nothing to read, including a missing or unreadable file. */
const nothingThere = new Set(['ENODATA', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'ENOENT', 'EACCES']);

/** Null where the file does not have it. */
export function readAttribute(path: string, name: string): string | null {
  // The control store asks for an ACL also on macOS, which has none of this kind.
  if (!lgetxattr.exists()) return null;
  return filled(lgetxattr(path, name, scratch, scratch.length), path)?.toString('base64') ?? null;
}

/** All that this process can see; none where the file system has none. */
export function readAttributes(path: string): Attributes {
  const list = filled(llistxattr(path, scratch, scratch.length), path)?.toString('utf8') ?? '';
  const attributes: Record<string, string> = {};
  for (const name of list.split('\0').slice(0, -1)) {
    const value = readAttribute(path, name);
    if (value !== null) attributes[name] = value;
  }
  return attributes;
}

/** Not durable before the file is synced. @returns null, or the name of the kernel's error */
export function writeAttribute(
  fd: number,
  { name, value }: { readonly name: string; readonly value: string },
): string | null {
  const bytes = Buffer.from(value, 'base64');
  return fsetxattr(fd, name, bytes, bytes.length, 0) === 0 ? null : lastError();
}

function filled(result: unknown, path: string): Buffer | null {
  if (Number(result) >= 0) return scratch.subarray(0, Number(result));
  const code = lastError();
  if (nothingThere.has(code)) return null;
  const message = `${code}: extended attributes cannot be read, getxattr '${path}'`;
  throw Object.assign(new Error(message), { code, syscall: 'getxattr', path });
}

function lastError(): string {
  return errnoNames.get(koffi.errno()) ?? `errno ${koffi.errno()}`;
}
