import type { FileLayer } from './file-layer.ts';

/**
 * The same files for a reader that must not keep a node from starting. It takes no lock and heeds
 * none, so the files may change while they are read.
 */
export function withoutLocks(files: FileLayer): FileLayer {
  return {
    open: (path, mode, how) => files.open(path, mode, how),
    list: (path) => files.list(path),
    stat: (path) => files.stat(path),
    realPath: (path) => files.realPath(path),
    syncDirectory: (path) => files.syncDirectory(path),
    lock: async () => ({ release: async () => {} }),
    makeDirectory: refuseChange,
    removeFile: refuseChange,
    removeDirectory: refuseChange,
    rename: refuseChange,
    exchange: refuseChange,
  };
}

function refuseChange(path: string): Promise<never> {
  return Promise.reject(new Error(`${path} may not be changed without a lock`));
}
