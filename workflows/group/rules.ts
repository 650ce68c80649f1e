/**
 * The behaviour that a group's lock has gained since a release.
 * Each rule holds, except while an earlier history is replayed (see shared/rules.ts).
 */
import { patched } from '@temporalio/workflow';

export const rules = {
  awaitsRejoining: (): boolean => patched('rejoining-members'),
  releasesDeparted: (): boolean => patched('departed-holder'),
};
