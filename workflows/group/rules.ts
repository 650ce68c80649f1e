/**
 * The behaviour that a group's lock has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  /** Before 0.6.0, the lock was released before the node had rejoined. */
  awaitsRejoining: (): boolean => patched('rejoining-members'),
  /** Before 0.9.0, the lost machine of a given-up member held the lock for ever. */
  releasesDeparted: (): boolean => patched('departed-holder'),
  /** Before 0.10.0, the advice for a holder without a workflow worked only on its machine. */
  advisesOrphans: (): boolean => patched('visible-waits'),
};
