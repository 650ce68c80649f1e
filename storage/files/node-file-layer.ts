/**
 * The real file system. Linux: flock and renameat2 are called through koffi, because Node has no
 * binding.
 */
import { randomBytes } from 'node:crypto';
import {
  close,
  closeSync,
  constants,
  fchmod,
  fchown,
  fdatasync,
  fstat,
  fstatSync,
  fsync,
  ftruncate,
  lchown,
  link,
  lstat,
  mkdir,
  open,
  openSync,
  read,
  readdir,
  readFileSync,
  realpath,
  rename,
  rmdir,
  statfs,
  symlink,
  unlink,
  write,
} from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';

import koffi from 'koffi';

import { fail } from '../../core/errors.ts';
import { atGuardedPath } from '../os/guarded-path.ts';
import { libcFunction } from '../os/libc.ts';
import { programOf } from '../os/process-info.ts';
import { btrfsMagic, punchHole, syncFileSystem } from '../os/punch-hole.ts';
import { rootReserve } from '../os/root-reserve.ts';
import { writerOf } from '../os/writing-process.ts';
import { isErrno, writeSynced } from './durable-files.ts';
import type {
  ByteRange,
  DiskSpace,
  FileHandle,
  FileLayer,
  FileOpenMode,
  FileStat,
  OpenHow,
  PathLock,
} from './file-layer.ts';
import { accessOf, giveAccess, inheritAcl, inheritedAccess } from './node-file-access.ts';

const openAsync = promisify(open);
const fchownAsync = promisify(fchown);
const lchownAsync = promisify(lchown);
const closeAsync = promisify(close);
const fdatasyncAsync = promisify(fdatasync);
const fsyncAsync = promisify(fsync);
const ftruncateAsync = promisify(ftruncate);
const unlinkAsync = promisify(unlink);
const fstatAsync = promisify(fstat);
const lstatAsync = promisify(lstat);

/** Linux values; <sys/file.h>, <linux/fs.h>, <fcntl.h>, <errno.h>. */
const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const AT_FDCWD = -100;
const RENAME_EXCHANGE = 2;
const errnoNames = new Map(Object.entries(koffi.os.errno).map(([name, value]) => [value, name]));

const flock = libcFunction('int flock(int fd, int operation)');
const renameat2 = libcFunction(
  'int renameat2(int fromDir, const char *from, int toDir, const char *to, unsigned int flags)',
);

const openFlags: Record<FileOpenMode, number> = {
  read: constants.O_RDONLY,
  'read-write': constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC,
  'create-exclusive': constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
};

/** braft's modes: files 0644, directories 0755. */
const fileMode = 0o644;
const directoryMode = 0o755;
const privateMode = 0o600;

class NodeFileHandle implements FileHandle {
  readonly #path: string;
  #fd: number;
  #direct: boolean;
  /**
   * The file's earlier descriptors. They are closed together with the file, because a sync of one
   * of them may still be pending.
   */
  readonly #former: number[] = [];

  constructor(path: string, fd: number, direct: boolean) {
    this.#path = path;
    this.#fd = fd;
    this.#direct = direct;
  }

  get descriptor(): number {
    return this.#fd;
  }

  /** Adds the path to errors, which Node omits for calls on an open file. */
  readonly #named = (error: unknown): never => {
    throw error instanceof Error ? Object.assign(error, { path: this.#path }) : error;
  };

  read(buffer: Uint8Array, offset: number, length: number, position: number): Promise<number> {
    return new Promise<number>((resolve, reject) => {
      read(this.#fd, buffer, offset, length, position, (error, bytesRead) => {
        if (error) reject(error);
        else resolve(bytesRead);
      });
    }).catch(this.#named);
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      try {
        done += await this.#writeSome(bytes, done, position + done);
      } catch (error) {
        if (!this.#direct || !isErrno(error, 'EINVAL')) throw error;
        await this.#leaveDirect();
        continue;
      }
      // What is left of a short write need not be whole blocks.
      if (this.#direct && done < bytes.length) await this.#leaveDirect();
    }
  }

  /** Switches to writing the same file through the page cache. */
  async #leaveDirect(): Promise<void> {
    const buffered = await openAsync(`/proc/self/fd/${this.#fd}`, constants.O_RDWR);
    this.#former.push(this.#fd);
    this.#fd = buffered;
    this.#direct = false;
  }

  #writeSome(bytes: Uint8Array, offset: number, position: number): Promise<number> {
    return new Promise<number>((resolve, reject) => {
      write(this.#fd, bytes, offset, bytes.length - offset, position, (error, written) => {
        if (error) reject(error);
        else resolve(written);
      });
    }).catch(this.#named);
  }

  truncate(bytes: number): Promise<void> {
    return ftruncateAsync(this.#fd, bytes).catch(this.#named);
  }

  syncFileSystem(): Promise<void> {
    return syncFileSystem(this.#fd);
  }

  punchHole(range: ByteRange): Promise<void> {
    return punchHole(this.#fd, range).catch(this.#named);
  }

  sync(what?: 'data'): Promise<void> {
    return (what === 'data' ? fdatasyncAsync : fsyncAsync)(this.#fd).catch(this.#named);
  }

  async size(): Promise<number> {
    return (await fstatAsync(this.#fd)).size;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#former, this.#fd].map((fd) => closeAsync(fd)));
  }
}

async function openFile(path: string, mode: FileOpenMode, how?: OpenHow): Promise<FileHandle> {
  const flags = openFlags[mode] | (how?.synced === true ? constants.O_DSYNC : 0);
  if (how?.direct === true) {
    try {
      const fd = await openOwned(path, flags | constants.O_DIRECT, how);
      return new NodeFileHandle(path, fd, true);
    } catch (error) {
      // The file may exist by now, but is empty, because an exclusive creation has happened.
      if (!isErrno(error, 'EINVAL')) throw error;
      if (mode === 'create-exclusive') await unlinkAsync(path).catch(() => {});
    }
  }
  return new NodeFileHandle(path, await openOwned(path, flags, how), false);
}

/**
 * Opens a file. A new file belongs to the owner of its directory, as far as this process may give
 * it.
 */
async function openOwned(path: string, flags: number, how?: OpenHow): Promise<number> {
  if ((flags & constants.O_CREAT) === 0) return openAsync(path, flags);
  if (how?.isPrivate === true) return create(path, flags, privateMode);
  const { mode, owner, named } = inheritedAccess(path, fileMode);
  if (owner === null && named === undefined) return create(path, flags, mode);
  let fd: number;
  try {
    fd = await openAsync(path, flags | constants.O_EXCL, mode);
  } catch (error) {
    // An existing file keeps its owner.
    if (!isErrno(error, 'EEXIST') || (flags & constants.O_EXCL) !== 0) throw error;
    return create(path, flags, mode);
  }
  try {
    if (named !== undefined) inheritAcl(fd, path, named);
    if (owner !== null) await fchownAsync(fd, owner.uid, owner.gid);
    return fd;
  } catch (error) {
    await closeAsync(fd);
    throw error;
  }
}

/**
 * Creates a file, and follows a link only if that is safe, because the service's user may have put
 * one in the place of a temporary file (SITE-9).
 */
function create(path: string, flags: number, mode: number): Promise<number> {
  const opened = (at: string): Promise<number> => openAsync(at, flags | constants.O_NOFOLLOW, mode);
  return opened(path).catch((error: unknown) => {
    if (!isErrno(error, 'ELOOP')) throw error;
    return atGuardedPath(path, { follows: true }, opened);
  });
}

/** <fcntl.h>; Node has no constant for it. */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;

async function openScratch(beside: string): Promise<FileHandle | null> {
  const { uid, gid, mode } = await lstatAsync(beside);
  const [directory, flags] = [dirname(beside), O_TMPFILE | constants.O_RDWR | constants.O_EXCL];
  const fd = await openAsync(directory, flags, privateMode).catch(() => null);
  if (fd === null) return null;
  try {
    await fchownAsync(fd, uid, gid);
    await promisify(fchmod)(fd, mode & 0o777);
    return new NodeFileHandle(`a scratch file in ${directory}`, fd, false);
  } catch {
    await closeAsync(fd);
    return null;
  }
}

async function makeDirectory(path: string): Promise<void> {
  const { mode, owner, named } = inheritedAccess(path, directoryMode);
  await promisify(mkdir)(path, { mode });
  if (named !== undefined) {
    const fd = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
    try {
      inheritAcl(fd, path, named);
    } finally {
      closeSync(fd);
    }
  }
  if (owner !== null) await lchownAsync(path, owner.uid, owner.gid);
}

/**
 * Creates a symbolic link with the owner that a new file would get. With `fs.protected_symlinks`, a
 * program may follow only the links of some owners.
 */
async function makeLink(path: string, target: string): Promise<void> {
  const { owner } = inheritedAccess(path, fileMode);
  await promisify(symlink)(target, path);
  if (owner !== null) await lchownAsync(path, owner.uid, owner.gid);
}

async function stat(path: string): Promise<FileStat | null> {
  try {
    const found = await lstatAsync(path, { bigint: true });
    const kind = found.isFile() ? 'file' : found.isDirectory() ? 'directory' : 'other';
    const { dev: device, ino: inode, mtimeNs: modifiedNs } = found;
    return {
      kind,
      bytes: Number(found.size),
      allocatedBytes: Number(found.blocks) * 512,
      device,
      inode,
      modifiedNs,
      changedNs: found.ctimeNs,
      links: Number(found.nlink),
    };
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
    throw error;
  }
}

/** What renameat2(2) and overlayfs's documentation say about them. */
const unsupportedExchange: ReadonlyMap<string, string> = new Map([
  ['EINVAL', 'this file system does not support it'],
  ['ENOSYS', 'this kernel does not support it'],
  ['ENOTSUP', 'this file system does not support it'],
  ['EXDEV', 'it is on another file system, or in a lower layer of overlayfs'],
  ['EBUSY', 'it is a mount point'],
]);

async function exchange(a: string, b: string): Promise<void> {
  if (renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE) === 0) return;
  const code = errnoNames.get(koffi.errno()) ?? `errno ${koffi.errno()}`;
  const reason = unsupportedExchange.get(code);
  if (reason !== undefined) {
    throw fail('io.exchange-unsupported', { path: a, reason: `${reason} (${code})` });
  }
  throw Object.assign(new Error(`${code}: renameat2 '${a}' <-> '${b}'`), { code });
}

/**
 * Makes a directory's entries durable. Only the sync goes through a thread. The caller has just
 * changed a name in the directory, so opening it reads nothing, and each of three round trips to a
 * thread would take longer.
 */
async function syncDirectory(path: string): Promise<void> {
  const fd = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    await fsyncAsync(fd);
  } finally {
    closeSync(fd);
  }
}

async function lock(
  path: string,
  kind: 'exclusive' | 'shared',
): Promise<PathLock | { readonly holder: string }> {
  const fd = openSync(path, constants.O_RDONLY);
  if (flock(fd, (kind === 'exclusive' ? LOCK_EX : LOCK_SH) | LOCK_NB) === 0) {
    return { release: async () => closeSync(fd) };
  }
  const code = errnoNames.get(koffi.errno());
  const holder = lockHolder(fd);
  closeSync(fd);
  if (code !== 'EWOULDBLOCK' && code !== 'EAGAIN') {
    throw Object.assign(new Error(`${code}: flock '${path}'`), { code });
  }
  return { holder };
}

/** The process that holds the file's lock, from /proc/locks (`dev` there is in hexadecimal). */
function lockHolder(fd: number): string {
  const { dev, ino } = fstatSync(fd, { bigint: true });
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn);
  const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn);
  const hex = (value: bigint) => value.toString(16).padStart(2, '0');
  const place = `${hex(major)}:${hex(minor)}:${ino}`;
  try {
    for (const line of readFileSync('/proc/locks', 'utf8').split('\n')) {
      const fields = line.trim().split(/\s+/);
      if (fields[1] === 'FLOCK' && fields[5] === place) return describeProcess(Number(fields[4]));
    }
  } catch {
    return 'an unknown process (/proc/locks cannot be read)';
  }
  return 'an unknown process';
}

function describeProcess(pid: number): string {
  return pid === process.pid ? `this process (pid ${pid})` : `pid ${pid} (${programOf(pid)})`;
}

export async function diskSpace(path: string): Promise<DiskSpace> {
  const disk = await promisify(statfs)(path);
  const reserve = await rootReserve(path, disk);
  return {
    freeBytes: disk.bavail * disk.bsize,
    unusedBytes: disk.bfree * disk.bsize,
    ...(reserve && { reserve }),
    ...(disk.type === btrfsMagic && { keepsExtents: true }),
  };
}

export const nodeFileLayer: FileLayer = {
  open: openFile,
  openScratch,
  list: promisify(readdir) as (path: string) => Promise<string[]>,
  stat,
  makeDirectory,
  makeLink,
  hardLink: promisify(link),
  // A file system that compresses would store zeros in no space.
  allocate: (path, bytes) => writeSynced(nodeFileLayer, path, randomBytes(bytes)),
  diskSpace,
  removeFile: promisify(unlink),
  removeDirectory: promisify(rmdir) as (path: string) => Promise<void>,
  rename: promisify(rename),
  exchange,
  syncDirectory,
  lock,
  writerOf,
  realPath: promisify(realpath) as (path: string) => Promise<string>,
  accessOf,
  giveAccess,
};
