/** Tells a server's log store by its files, if they are on this machine. */
import { statSync } from 'node:fs';

import type { LogStore } from '../core/raft/programs.ts';
import { defaultFamilies } from '../storage/families/registry.ts';

/** A server that finds both uses BoltDB, whatever its setting is. */
export function storeAt(raftDir: string): LogStore | undefined {
  const families = defaultFamilies();
  return (['boltdb', 'wal'] as const).find((store) => {
    const uris = families.expand(`${store}://${raftDir}`);
    try {
      return statSync(families.familyOf(uris).programLock?.(uris) ?? '').isFile();
    } catch {
      // It is missing, or this user may not look.
      return false;
    }
  });
}
