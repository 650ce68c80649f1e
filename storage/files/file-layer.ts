/**
 * The one way to the file system for `local`, staging, images, records and journals.
 *
 * `node-file-layer.ts` is the real one; `testing/crash-file-layer.ts` its fault-injecting twin,
 * which loses at a crash whatever was not synced: a file's bytes need `FileHandle.sync`, a name
 * needs `syncDirectory` of its parent. Failures reject with Node's errors (`code` ENOENT, EIO,
 * ENOSPC, …).
 */

export type FileOpenMode =
  /** Opens a file for reading. It must exist. */
  | 'read'
  /** Opens a file for reading and writing in place. It must exist. */
  | 'read-write'
  /** Creates or empties a file, for reading and writing. */
  | 'create'
  /** Creates a file for reading and writing. It must not exist (EEXIST). */
  | 'create-exclusive';

/** Positions, lengths and memory of direct writes are multiples of it. */
export const directAlignment = 4096;

export interface OpenHow {
  /**
   * Writes bypass the page cache (O_DIRECT) where the file system can, and must be whole blocks of
   * {@link directAlignment} from aligned memory: `streamed-file.ts` makes them so.
   */
  readonly direct?: boolean;
  /**
   * Each write makes its bytes durable, and the size that it needs (O_DSYNC): one call instead of a
   * write and a {@link FileHandle.sync}. A write that has failed counts as a failed sync.
   */
  readonly synced?: boolean;
  /**
   * A new file is readable only by its owner, this process's user. Without this option, it belongs
   * to the owner of its directory.
   */
  readonly isPrivate?: boolean;
}

/** The bytes from `start` up to, but not including, `end`. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

export interface DiskSpace {
  /** What an unprivileged process can still write. */
  readonly freeBytes: number;
  /** The free bytes including the blocks that are reserved for root. */
  readonly unusedBytes: number;
  /**
   * The blocks that are reserved for root. Present if freed blocks may go to root instead of the
   * path's owner.
   */
  readonly reserve?: RootReserve;
  /** Whether an extent stays allocated while any part of it is in use, as on btrfs. */
  readonly keepsExtents?: boolean;
}

export interface RootReserve {
  /** The bytes that must be freed before another user gains any. */
  readonly owedBytes: number;
  /** The size of the reserve could not be read, so the default was used. */
  readonly isAssumed: boolean;
}

export interface FileHandle {
  /** The operating system's descriptor, for calls that Node lacks; absent if there is none. */
  readonly descriptor?: number;
  /**
   * Reads up to `length` bytes at `position` into `buffer` at `offset`; returns the bytes read, 0
   * at the end.
   */
  read(buffer: Uint8Array, offset: number, length: number, position: number): Promise<number>;
  /** Writes all of `bytes` at `position`. Not durable before {@link sync}, or as `synced` says. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  truncate(bytes: number): Promise<void>;
  /** Frees the whole blocks in the range, which then read as zeros. Absent if there is no disk. */
  punchHole?(range: ByteRange): Promise<void>;
  /** Commits the whole file system, which then counts the blocks of new holes as free. */
  syncFileSystem?(): Promise<void>;
  /**
   * Makes bytes and size durable. After a rejection the file's state is unknown (LOG-8).
   * @param what with `data`, its times and permissions need not be durable (fdatasync)
   */
  sync(what?: 'data'): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

export interface FileStat {
  readonly kind: 'file' | 'directory' | 'other';
  readonly bytes: number;
  /** The space that it takes on the disk; absent where that is its size. */
  readonly allocatedBytes?: number;
  readonly device: bigint;
  readonly inode: bigint;
  /** Last change of its content, in nanoseconds since 1970; absent where nobody keeps it. */
  readonly modifiedNs?: bigint;
  /** The same for its content or attributes. No program can set this time. */
  readonly changedNs?: bigint;
  /** How many names it has; absent where there are no hard links. */
  readonly links?: number;
}

/** A directory's owner, group and permission bits. Files in it have no search bits. */
export interface PathAccess {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
  /** The users and groups that its ACL names; absent where it has none. */
  readonly named?: NamedRights;
  /** Extended attributes of directories, the default ACL among them, and of files. */
  readonly attributes?: {
    readonly directory?: Attributes | undefined;
    readonly file?: Attributes | undefined;
  };
  /** Entries that only a part of the content has, and that a copy therefore does not get. */
  readonly lost?: readonly AccessLoss[];
}

/** One octal digit of permissions for each `user:<id>` and `group:<id>`. */
export type NamedRights = Readonly<Record<string, number>>;

/** Extended attributes by name, with their values in base64. */
export type Attributes = Readonly<Record<string, string>>;

export interface AccessLoss {
  readonly kind: 'acl' | 'attribute';
  /** The user or group of an ACL entry, or the name of an attribute. */
  readonly name: string;
  /** A file or directory that has it. */
  readonly path: string;
}

/** An operating-system lock on a file or directory; gone with its process. */
export interface PathLock {
  release(): Promise<void>;
}

export interface FileLayer {
  open(path: string, mode: FileOpenMode, how?: OpenHow): Promise<FileHandle>;
  /**
   * Creates a file without a name beside this one, with its owner and mode. The file is gone once
   * it is closed, also after a kill or a power loss. Null if it cannot be created.
   */
  readonly openScratch?: (beside: string) => Promise<FileHandle | null>;
  /** Names in the directory, unsorted. */
  list(path: string): Promise<string[]>;
  /**
   * Describes what is at the path. Does not follow a symbolic link at the end; null when nothing is
   * there.
   */
  stat(path: string): Promise<FileStat | null>;
  /** Creates one directory. Its parent must exist, and nothing may be at the path (EEXIST). */
  makeDirectory(path: string): Promise<void>;
  /** Creates a symbolic link to `target`. Absent if the file layer has no symbolic links. */
  readonly makeLink?: (path: string, target: string) => Promise<void>;
  /** Gives a file a second name. Absent where there are no hard links. */
  readonly hardLink?: (from: string, to: string) => Promise<void>;
  /** Creates a filler file that takes this much space on the disk. Absent if there is no disk. */
  readonly allocate?: (path: string, bytes: number) => Promise<void>;
  /** Measures the space of the file system that holds the path. Absent if there is no disk. */
  readonly diskSpace?: (path: string) => Promise<DiskSpace>;
  removeFile(path: string): Promise<void>;
  /** Removes a directory, which must be empty. */
  removeDirectory(path: string): Promise<void>;
  /** Replaces a file, or an empty directory by a directory. Durable after syncing both parents. */
  rename(from: string, to: string): Promise<void>;
  /** Exchanges the two names, atomically (renameat2 RENAME_EXCHANGE). */
  exchange(a: string, b: string): Promise<void>;
  /** Makes the names in the directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Locks the file or directory (flock, without waiting); the lock follows the inode through
   * renames. Returns the lock, or, when another holds it, a description of the holder.
   */
  lock(path: string, kind: 'exclusive' | 'shared'): Promise<PathLock | { readonly holder: string }>;
  /**
   * Describes another process that has the file open for writing; null if there is none, or that is
   * unknown. Absent if no other process can see the files.
   */
  readonly writerOf?: (path: string) => Promise<string | null>;
  /** Resolves symbolic links; rejects with ENOENT when nothing is there. */
  realPath(path: string): Promise<string>;
  /**
   * Who may use the directory's content or, with `alone`, the directory itself. Absent where files
   * have no owners.
   */
  readonly accessOf?: (directory: string, how?: { readonly alone: boolean }) => Promise<PathAccess>;
  /**
   * Sets the access of the file, or of the directory and all its content. Durable when resolved.
   */
  readonly giveAccess?: (path: string, access: PathAccess) => Promise<void>;
}
