/** How large a state is, for estimates and progress. */
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { statsBelow } from '../../storage/files/disk-usage.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';

/** Entries are sampled up to this many bytes at a time. */
const sampleBytes = 1024 * 1024;

/** A family reads several megabytes ahead unless the range ends. */
const sampleEntries = 256n;

/** The parts of the log that are sampled, because the size of entries changes over its life. */
const sampledParts = 16n;

/**
 * Canonical bytes of log and snapshot: exact for files, estimated for entries from a sample.
 * It may be far too low, so it serves only to show progress.
 * @param from the first entry that counts; if absent, all entries count
 */
export async function stateBytes(instance: Instance, from?: bigint): Promise<number> {
  const { firstIndex, lastIndex } = instance.state();
  const part = (lastIndex - firstIndex) / sampledParts + 1n;
  let bytes = 0;
  for (let next = from ?? firstIndex; next <= lastIndex;) {
    let entries = part;
    const last = next + sampleEntries <= lastIndex ? next + sampleEntries - 1n : lastIndex;
    for await (const batch of instance.read(next, last, { maxBytes: sampleBytes })) {
      const sampled = (batch.offsets.at(-1) ?? 0) - (batch.offsets[0] ?? 0);
      const counted = Math.min(Math.max(batch.count, Number(part)), Number(lastIndex - next + 1n));
      bytes += (sampled / batch.count) * counted;
      entries = BigInt(counted);
      break;
    }
    next += entries;
  }
  return Math.round(bytes) + (await snapshotBytes(instance));
}

export async function snapshotBytes(instance: Instance): Promise<number> {
  const snapshot = await instance.snapshots.latest();
  const bytes = (snapshot?.files ?? []).reduce((sum, file) => sum + file.bytes, 0);
  await snapshot?.close();
  return bytes;
}

/**
 * Bytes of all files at and below `paths`. This is the estimate for an instance that cannot be read
 * now.
 */
export async function fileBytes(files: FileLayer, paths: readonly string[]): Promise<number> {
  let bytes = 0;
  for await (const stat of statsBelow(files, paths)) if (stat.kind === 'file') bytes += stat.bytes;
  return bytes;
}

/** The entries of an instance that its Raft process has open; 0 if the family cannot tell. */
export async function runningEntries(
  { files, families }: { readonly files: FileLayer; readonly families: FamilyRegistry },
  uris: InstanceUris,
): Promise<bigint> {
  const family = families.familyOf(uris);
  // The process may rename or delete a segment while it is read.
  for (let attempt = 0; attempt < 3; attempt += 1) {
    const range = await family.logRange?.(uris, { files }).catch(() => undefined);
    if (range !== undefined) return range.lastIndex - range.firstIndex + 1n;
  }
  return 0n;
}

/** How many files and directories are at `paths` and below. */
export async function fileCount(files: FileLayer, paths: readonly string[]): Promise<number> {
  let count = 0;
  for await (const _ of statsBelow(files, paths)) count += 1;
  return count;
}
