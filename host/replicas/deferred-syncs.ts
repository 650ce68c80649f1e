/**
 * Syncs that are awaited together. Opening storage syncs many files and directories one after
 * another, with no change in between. Here a sync is only started, and the next change waits for
 * all started syncs. This preserves every ordering that a crash could reveal.
 */
import type { FileHandle, FileLayer, OpenHow } from '../../storage/files/file-layer.ts';

export class LateSyncs {
  readonly layer: FileLayer;
  readonly #files: FileLayer;
  readonly #begun = new Set<Promise<void>>();
  #failure: { readonly error: unknown } | null = null;
  #isOver = false;

  constructor(files: FileLayer) {
    this.#files = files;
    this.layer = this.#late();
  }

  /**
   * Waits for the deferred syncs. Everything is durable when resolved. From now on the layer
   * behaves like the one below it.

   * @throws why a sync has failed
   */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#settled();
  }

  async #settled(): Promise<void> {
    while (this.#begun.size > 0) await Promise.all(this.#begun);
    if (this.#failure !== null) throw this.#failure.error;
  }

  #begin(work: Promise<void>): Promise<void> {
    if (this.#isOver) return work;
    const sync = work
      .catch((error: unknown) => {
        this.#failure ??= { error };
      })
      .then(() => void this.#begun.delete(sync));
    this.#begun.add(sync);
    return Promise.resolve();
  }

  /** Runs a change after all earlier syncs. */
  #after<Result>(change: () => Promise<Result>): Promise<Result> {
    return this.#isOver && this.#begun.size === 0 ? change() : this.#settled().then(change);
  }

  #late(): FileLayer {
    const files = this.#files;
    const { giveAccess, hardLink, makeLink } = files;
    return {
      open: async (path, mode, how?: OpenHow) =>
        this.#handle(
          await (mode === 'read'
            ? files.open(path, mode, how)
            : this.#after(() => files.open(path, mode, how))),
        ),
      list: (path) => files.list(path),
      stat: (path) => files.stat(path),
      makeDirectory: (path) => this.#after(() => files.makeDirectory(path)),
      removeFile: (path) => this.#after(() => files.removeFile(path)),
      removeDirectory: (path) => this.#after(() => files.removeDirectory(path)),
      rename: (from, to) => this.#after(() => files.rename(from, to)),
      exchange: (a, b) => this.#after(() => files.exchange(a, b)),
      syncDirectory: (path) => this.#begin(files.syncDirectory(path)),
      lock: (path, kind) => files.lock(path, kind),
      realPath: (path) => files.realPath(path),
      ...(hardLink && { hardLink: (from, to) => this.#after(() => hardLink(from, to)) }),
      ...(makeLink && { makeLink: (path, to) => this.#after(() => makeLink(path, to)) }),
      ...(files.writerOf && { writerOf: files.writerOf }),
      ...(files.accessOf && { accessOf: files.accessOf }),
      ...(giveAccess && {
        giveAccess: (path, access) => this.#after(() => giveAccess(path, access)),
      }),
    };
  }

  #handle(file: FileHandle): FileHandle {
    // It is closed after its last sync.
    let synced = Promise.resolve();
    return {
      ...(file.descriptor !== undefined && { descriptor: file.descriptor }),
      read: (...given) => file.read(...given),
      write: (bytes, position) => this.#after(() => file.write(bytes, position)),
      truncate: (bytes) => this.#after(() => file.truncate(bytes)),
      size: () => file.size(),
      sync: (what) => {
        const done = file.sync(what);
        if (!this.#isOver) synced = done.catch(() => {});
        return this.#begin(done);
      },
      close: () => this.#begin(synced.then(() => file.close())),
    };
  }
}
