/** Runs work between the writes of a pair. */
import type { Pair } from '../../storage/replication/open-pair.ts';

/** New snapshots wait, so that frequent ones cannot overtake `work`. Appends continue. */
export async function whileSnapshotsWait(pair: Pair, work: () => Promise<void>): Promise<void> {
  const { snapshots } = pair.engine;
  do await snapshots.ended();
  while (!(await snapshots.between(work)));
}

/**
 * Runs while writers wait and no snapshot is in progress. A snapshot being written finishes
 * first.
 */
export async function whileWritersWait(pair: Pair, work: () => Promise<void>): Promise<void> {
  const { instance, engine } = pair;
  for (let done = false; !done;) {
    await engine.snapshots.ended();
    done = await instance.runExclusive(() => {
      // After a failure nothing changes before the disk has been read again (LOG-8).
      instance.requireWritable('cut over');
      return engine.snapshots.between(work);
    });
  }
}
