/** Pins both sides of a pair at one cut while writes continue. */
import type { Instance } from '../contracts.ts';
import type { ChangeTracker } from './change-tracker.ts';
import type { Pair } from './open-pair.ts';
import { pinView } from './pinned-view.ts';

export interface PinnedPair {
  readonly primary: Instance;
  /** Null without dual write. */
  readonly mirror: Instance | null;
  /** Both sides themselves, in either order. */
  readonly sides: readonly Instance[];
  /** What has changed since the cut. */
  readonly since: ChangeTracker;
  /** Returns a tracker that continues afterwards. The caller ends it (`PairEngine.untrack`). */
  readonly keep: () => ChangeTracker;
}

/**
 * Runs `work` on views of both sides at one cut. The cut is taken between two mutations. The views
 * are closed when `work` has ended.
 */
export async function withPinned<Result>(
  { instance, engine }: Pair,
  work: (pinned: PinnedPair) => Promise<Result>,
): Promise<Result> {
  const views = await engine.pauses.hold(instance, 'cut', async () => {
    const since = engine.track();
    const primary = await pinView(engine.primary, since);
    const mirror = engine.mirror && (await pinView(engine.mirror, since));
    const sides = engine.mirror === null ? [engine.primary] : [engine.primary, engine.mirror];
    return { primary, mirror, sides, since };
  });
  try {
    return await work({ ...views, keep: () => engine.track(views.since) });
  } finally {
    engine.untrack(views.since);
    await views.primary.close();
    await views.mirror?.close();
  }
}

/**
 * Runs `work` on a view of the primary at one cut. Unlike {@link withPinned}, it does not touch the
 * mirror, which may be damaged.
 */
export async function withPrimaryPinned<Result>(
  { instance, engine }: Pair,
  work: (primary: Instance) => Promise<Result>,
): Promise<Result> {
  const since = engine.track();
  try {
    const view = await engine.pauses.hold(instance, 'cut', () => pinView(engine.primary, since));
    try {
      return await work(view);
    } finally {
      await view.close();
    }
  } finally {
    engine.untrack(since);
  }
}
