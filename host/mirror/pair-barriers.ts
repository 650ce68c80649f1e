/** Runs work between the writes of a pair. */
import type { Pair } from '../../storage/replication/open-pair.ts';
import type { PauseReason } from '../../storage/replication/writer-pauses.ts';

/** Runs `work` while new snapshots wait, so that they cannot overtake it. Appends continue. */
export async function whileSnapshotsWait(pair: Pair, work: () => Promise<void>): Promise<void> {
  const { snapshots } = pair.engine;
  do await snapshots.ended();
  while (!(await snapshots.between(work)));
}

/**
 * Runs while writers wait and no snapshot is in progress. A snapshot being written finishes
 * first.
 */
export async function whileWritersWait(
  pair: Pair,
  work: () => Promise<void>,
  reason: PauseReason = 'check',
): Promise<void> {
  const { instance, engine } = pair;
  for (let done = false; !done;) {
    await engine.snapshots.ended();
    done = await engine.pauses.hold(instance, reason, () => {
      // After a failure nothing changes before the disk has been read again (LOG-8).
      instance.requireWritable('cut over');
      return engine.snapshots.between(work);
    });
  }
}

/**
 * Runs a check beside the writers. If it fails, it is repeated while new snapshots wait, because
 * one that is being published looks like another process's. Appends continue in both cases.
 */
export async function checkSnapshots(pair: Pair, check: () => Promise<void>): Promise<void> {
  await check().catch(() => whileSnapshotsWait(pair, check));
}
