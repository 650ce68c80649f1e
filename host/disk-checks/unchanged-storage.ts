/**
 * Checks whether a replica's storage is still as its storage host left it, although it has been
 * open all along.
 */
import type { DurableState, Instance, StateOnDisk } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import type { PairEngine } from '../../storage/replication/pair-engine.ts';
import type { LogPosition } from '../../storage/replication/recovery/watermark.ts';
import { replacedFiles, unlinkedFile } from './replaced-files.ts';

interface Storage {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** `written`: another process has moved it forward. `replaced`: it may have lost something. */
type Change = 'written' | 'replaced' | null;

/**
 * The mirror counts too: after a cutover, it is at the paths that a plain process opens, and only
 * it has the writes that such a process has acknowledged (I19).
 */
export async function changeOnDisk(
  storage: Storage,
  { primary, mirror, watermark }: PairEngine,
): Promise<Change> {
  const changes: Change[] = [];
  for (const side of mirror === null ? [primary] : [primary, mirror]) {
    changes.push(await changeOfSide(storage, side, watermark.lastAcknowledged));
  }
  return changes.includes('replaced') ? 'replaced' : (changes.find(Boolean) ?? null);
}

/** Unreadable storage also counts as changed. */
async function changeOfSide(
  { files, families }: Storage,
  instance: Instance,
  last: LogPosition | null,
): Promise<Change> {
  const { uris } = instance;
  const known = instance.state();
  try {
    const found = await families.familyOf(uris).stateOnDisk?.(uris, { files });
    // A follower's log can be truncated and rewritten up to the same index, in a term that it
    // already knew. An empty log has no last entry to compare.
    const isSameEntry =
      known.lastIndex < known.firstIndex ||
      last?.index !== found?.lastIndex ||
      last?.term === found?.lastTerm;
    if (found && !(isSameEntry && textOf(found) === textOf(known))) {
      return isBehind(found, known, last) ? 'replaced' : 'written';
    }
    const where = { files, families };
    const loss = (await replacedFiles(where, instance)) ?? (await unlinkedFile(where, instance));
    return loss === null ? null : 'replaced';
  } catch {
    return 'replaced';
  }
}

/** Only the leader of a later term truncates a log. */
function isBehind(found: StateOnDisk, known: DurableState, last: LogPosition | null): boolean {
  if (found.meta.term !== known.meta.term) return found.meta.term < known.meta.term;
  const lastTerm = last?.term ?? known.meta.term;
  return found.lastTerm <= lastTerm && found.lastIndex < known.lastIndex;
}

function textOf({ firstIndex, lastIndex, meta, snapshot }: DurableState): string {
  const vote = meta.votedFor === null ? 'none' : Buffer.from(meta.votedFor).toString('hex');
  return [firstIndex, lastIndex, meta.term, vote, snapshot?.lastIncludedIndex ?? 'none'].join(' ');
}
