/** One process's view of a machine's disks. When it dies, its locks go and its calls fail. */
import type {
  FileHandle,
  FileLayer,
  FileOpenMode,
  OpenHow,
  PathLock,
} from '../../../storage/files/file-layer.ts';
import type { Disk, Disks } from './disks.ts';

export interface Change {
  readonly call: 'create' | 'write' | 'sync' | 'mkdir' | 'remove' | 'rename' | 'exchange';
  readonly path: string;
}

/** Runs around each change: it may stall or kill the process, or watch what the change does. */
export type Watch = (change: Change, make: () => Promise<void>) => Promise<void>;

class Killed extends Error {
  override readonly name = 'Killed';
}

export class ProcessFiles implements FileLayer {
  isAlive = true;
  readonly #disks: Disks;
  readonly #watch: Watch;
  readonly #locks = new Set<PathLock>();

  constructor(disks: Disks, watch: Watch = (_change, make) => make()) {
    this.#disks = disks;
    this.#watch = watch;
  }

  kill(): void {
    this.isAlive = false;
    for (const lock of this.#locks) void lock.release();
    this.#locks.clear();
  }

  async open(path: string, mode: FileOpenMode, how?: OpenHow): Promise<FileHandle> {
    const disk = this.#diskAt(path);
    const open = () => disk.files.open(path, mode, how);
    const isNew = mode === 'create' || mode === 'create-exclusive';
    const handle = await (isNew ? this.change({ call: 'create', path }, open) : open());
    const alive = () => (this.#diskAt(path), handle);
    return {
      read: async (...given) => alive().read(...given),
      write: (...given) => this.change({ call: 'write', path }, () => handle.write(...given)),
      truncate: (bytes) => this.change({ call: 'write', path }, () => handle.truncate(bytes)),
      sync: () => this.change({ call: 'sync', path }, () => handle.sync()),
      size: async () => alive().size(),
      close: () => handle.close(),
    };
  }

  async list(path: string) {
    return this.#diskAt(path).files.list(path);
  }

  async stat(path: string) {
    return this.#diskAt(path).files.stat(path);
  }

  async realPath(path: string) {
    return this.#diskAt(path).files.realPath(path);
  }

  makeDirectory(path: string) {
    return this.change({ call: 'mkdir', path }, (files) => files.makeDirectory(path));
  }

  removeFile(path: string) {
    return this.change({ call: 'remove', path }, (files) => files.removeFile(path));
  }

  removeDirectory(path: string) {
    return this.change({ call: 'remove', path }, (files) => files.removeDirectory(path));
  }

  rename(path: string, to: string) {
    return this.change({ call: 'rename', path }, (files) => files.rename(path, to));
  }

  exchange(path: string, other: string) {
    return this.change({ call: 'exchange', path }, (files) => files.exchange(path, other));
  }

  syncDirectory(path: string) {
    return this.change({ call: 'sync', path }, (files) => files.syncDirectory(path));
  }

  async lock(path: string, kind: 'exclusive' | 'shared') {
    const lock = await this.#diskAt(path).files.lock(path, kind);
    if ('holder' in lock) return { holder: 'another process' };
    this.#locks.add(lock);
    if (!this.isAlive) this.kill();
    return {
      release: async () => {
        if (this.#locks.delete(lock)) await lock.release();
      },
    };
  }

  /** Opens something that is no file, and closes it when the process dies. */
  async hold<Held extends { close(): Promise<void> }>(open: () => Promise<Held>): Promise<Held> {
    this.#diskAt('/');
    const held = await open();
    this.#locks.add({ release: () => held.close() });
    if (!this.isAlive) this.kill();
    return held;
  }

  #diskAt(path: string): Disk {
    if (!this.isAlive) throw new Killed('the process was killed');
    return this.#disks.at(path);
  }

  async change<Result>(change: Change, make: (files: FileLayer) => Promise<Result>) {
    let result: Result | undefined;
    this.#diskAt(change.path);
    await this.#watch(change, async () => {
      const { files, refuses } = this.#diskAt(change.path);
      if (refuses !== null && isRefused(change, refuses)) throw systemError(change, refuses);
      result = await make(files);
    });
    return result as Result;
  }
}

function isRefused({ call }: Change, code: 'ENOSPC' | 'EROFS'): boolean {
  return code === 'EROFS' ? call !== 'sync' : call === 'write' || call === 'mkdir';
}

function systemError({ call, path }: Change, code: string): Error {
  return Object.assign(new Error(`${code}: ${call} '${path}'`), { code, syscall: call, path });
}
