/**
 * Finds out whether the files of a served replica's snapshot are still on disk, for its alarms
 * (CUT-11). A running node rarely reads its snapshot, so it would learn of the loss only when it
 * restarts. The replica stays served, because the node's next snapshot repairs the loss.
 */
import pLimit, { type LimitFunction } from 'p-limit';
import pTimeout from 'p-timeout';

import { messageOf } from '../../core/errors.ts';
import type { Instance, SnapshotMeta } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { isOnDisk } from '../../storage/snapshots/snapshot-listing.ts';
import { isLoss } from './lost-state.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

interface Finding {
  /** The snapshot's files that are watched. */
  readonly paths: readonly string[];
  readonly loss: string | null;
}

/** Each status and each scrape of the metrics checks this many files of a snapshot. */
const watchedFiles = 32;
const patienceMs = 1000;

const findings = new WeakMap<SnapshotMeta, Finding>();
/**
 * The checks of one storage host, by its file layer. They run in turn, so that a disk that hangs
 * takes only one of the threads that all replicas share.
 */
const hosts = new WeakMap<FileLayer, { readonly queue: LimitFunction; late: number }>();

/** Describes the loss; null if there is none. While a disk hangs, the last finding stands. */
export async function snapshotLoss(where: Where, instance: Instance): Promise<string | null> {
  const { snapshot } = instance.state();
  if (snapshot === null) return null;
  const checks = hosts.get(where.files) ?? { queue: pLimit(1), late: 0 };
  hosts.set(where.files, checks);
  if (checks.late === 0) {
    // A failing disk or a closed instance shows in the replica's own operations.
    const check = checks.queue(() => refresh(where, instance, snapshot)).catch(() => {});
    await pTimeout(check, {
      milliseconds: patienceMs,
      fallback: () => {
        checks.late += 1;
        void check.finally(() => (checks.late -= 1));
      },
    });
  }
  return findings.get(snapshot)?.loss ?? null;
}

async function refresh(where: Where, instance: Instance, snapshot: SnapshotMeta): Promise<void> {
  const { files, families } = where;
  const known = findings.get(snapshot);
  if (known?.loss === null && (await firstMissing(files, known.paths)) === null) return;
  const found = await inspect(files, instance);
  if (found.loss !== null) {
    // The next snapshot may have moved the files away at that moment.
    if ((await inspect(files, instance)).loss !== found.loss) return;
    // A process that writes its snapshots itself also deletes the older ones.
    const { uris } = instance;
    const newer = families
      .familyOf(uris)
      .newerSnapshot?.(uris, snapshot.lastIncludedIndex, { files });
    if (await newer?.catch(() => null)) return;
  }
  findings.set(snapshot, found);
}

async function inspect(files: FileLayer, instance: Instance): Promise<Finding> {
  try {
    const reader = await instance.snapshots.latest();
    if (reader === null) return { paths: [], loss: 'its directory is missing' };
    try {
      const watched = reader.files.filter(isOnDisk).slice(0, watchedFiles);
      const origins = watched.map(({ path }) => reader.origin?.(path).path);
      const paths = [reader.treePath, ...origins].filter((path) => typeof path === 'string');
      const missing = await firstMissing(files, paths);
      return { paths, loss: missing === null ? null : `${missing} is missing` };
    } finally {
      await reader.close();
    }
  } catch (error) {
    if (!isLoss(error) && !isErrno(error, 'ENOENT')) throw error;
    return { paths: [], loss: messageOf(error) };
  }
}

async function firstMissing(files: FileLayer, paths: readonly string[]): Promise<string | null> {
  for (const path of paths) if ((await files.stat(path)) === null) return path;
  return null;
}
