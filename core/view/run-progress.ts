/** The progress of a whole run, as a bar of parts and a few words. */
import { countText } from '../text/amount-text.ts';
import type { ClusterView } from './cluster-view.ts';
import type { FleetView } from './fleet-view.ts';
import type { Tone } from './headlines.ts';
import type { ReplicaView } from './replica-view.ts';
import type { Tally } from './wave-view.ts';
import { sameStorage } from './rollout-policy.ts';

export interface RunProgress {
  /** The bar's parts, which count clusters, members or steps. No count is 0. */
  readonly parts: readonly { readonly tone: Tone; readonly count: number }[];
  readonly text: string;
}

/** The tone of each count, in the order of the bar. */
export const tallyTones: Readonly<Record<keyof Tally, Tone>> = {
  finalized: 'done',
  soaking: 'soaking',
  moving: 'moving',
  failed: 'failed',
  partly: 'held',
  rolledBack: 'back',
  skipped: 'held',
  pending: 'waits',
};

export function doneText(to: string | null): string {
  return to === sameStorage ? 'compacted' : 'migrated';
}

/** Like the functions below, returns null if the workflow did not answer. */
export function fleetProgress({ counts, total, to, effect }: FleetView): RunProgress | null {
  if (counts === null || total === 0) return null;
  const names = Object.keys(tallyTones) as (keyof Tally)[];
  const parts = names.map((name) => ({ tone: tallyTones[name], count: counts[name] }));
  // A cluster that had nothing to do also counts as finalized, but reports no effect.
  const isUnchanged = counts.finalized > 0 && counts.soaking === 0 && effect === undefined;
  return {
    parts: parts.filter(({ count }) => count > 0),
    text: `${counts.finalized + counts.soaking} of ${countText(total, 'cluster')} ${isUnchanged ? 'done' : doneText(to)}`,
  };
}

export function clusterProgress({ members, moved, to }: ClusterView): RunProgress | null {
  if (members.length === 0) return null;
  return {
    parts: members.map(({ headline }) => ({ tone: headline.tone, count: 1 })),
    text: `${moved} of ${countText(members.length, 'member')} ${doneText(to)}`,
  };
}

export function replicaProgress({ steps, headline, progress }: ReplicaView): RunProgress | null {
  if (steps.length === 0) return null;
  const tonesOf = {
    done: 'done',
    interrupted: 'held',
    current: headline.tone,
    pending: 'waits',
  } as const;
  const reached = steps.filter(({ state }) => state !== 'pending').length;
  const percent = progress?.percent == null ? '' : `, at ${progress.percent} %`;
  return {
    parts: steps.map(({ state }) => ({ tone: tonesOf[state], count: 1 })),
    text: `step ${reached} of ${steps.length}${percent}`,
  };
}
