/** The state of a fleet's waves, from the number of their clusters in each state. */
import { countText } from '../text/amount-text.ts';
import { headlineOf, type Headline } from './headlines.ts';

/** In the order in which they are shown. */
export const tallyTexts = {
  finalized: 'finalized',
  soaking: 'soaking',
  moving: 'in progress',
  failed: 'failed',
  partly: 'partly migrated',
  rolledBack: 'rolled back',
  skipped: 'skipped',
  pending: 'not started',
} as const;

/** Counts each cluster once. */
export type Tally = Readonly<Record<keyof typeof tallyTexts, number>>;

const tallyNames = Object.keys(tallyTexts) as readonly (keyof Tally)[];

export interface ReportedWaves {
  readonly stage: string;
  readonly paused: boolean;
  readonly outcome: string | null;
  readonly counts: Omit<Tally, 'pending' | 'partly'> & {
    readonly total: number;
    /** Includes clusters that were skipped before they began. */
    readonly begun: number;
  };
  readonly waves: readonly {
    readonly name: string;
    readonly upTo: number;
    readonly state: string;
    readonly counts?: Tally;
  }[];
}

export function fleetTally({ counts: { total, begun, ...counts }, waves }: ReportedWaves): Tally {
  const tallies = waves.flatMap((wave) => wave.counts ?? []);
  if (tallies.length < waves.length || waves.length === 0) {
    return { ...counts, partly: 0, pending: total - begun };
  }
  const sum = (name: keyof Tally) => tallies.reduce((all, tally) => all + tally[name], 0);
  const sums = Object.fromEntries(tallyNames.map((name) => [name, sum(name)])) as Tally;
  // Clusters beyond the last wave never begin.
  return { ...sums, pending: sums.pending + total - (waves.at(-1)?.upTo ?? 0) };
}

/** `3 clusters: 1 finalized, 2 not started` */
export function tallyText(total: number, tally: Tally): string {
  const present = tallyNames.filter((name) => tally[name] > 0);
  const parts = present.map((name) => `${tally[name]} ${tallyTexts[name]}`);
  return `${countText(total, 'cluster')}${parts.length === 0 ? '' : `: ${parts.join(', ')}`}`;
}

export function waveHeadline(
  fleet: ReportedWaves,
  { number, isRunning }: { readonly number: number; readonly isRunning: boolean },
): Headline {
  const { state = 'pending', counts } = fleet.waves[number] ?? {};
  const goesOn = isRunning && fleet.stage !== 'rolling-back';
  if (state === 'approval' && goesOn) return headlineOf('waiting-approval');
  if (counts === undefined) return headlineOf(uncounted(state, fleet));
  const { pending, moving, soaking, failed, finalized, partly, rolledBack, skipped } = counts;
  if (failed > 0) return headlineOf('failed');
  const hasBegun = moving + soaking + finalized + partly + rolledBack > 0;
  if (!hasBegun) return headlineOf(pending === 0 ? 'skipped' : 'pending');
  if (!isRunning && moving + soaking > 0) return headlineOf('independent');
  if (moving > 0 || (pending > 0 && goesOn)) return headlineOf(whileMoving(fleet));
  if (soaking > 0) return headlineOf('soaking');
  if (finalized + partly === 0) return headlineOf('rolled-back');
  return headlineOf(pending + partly + rolledBack + skipped === 0 ? 'finalized' : 'partly');
}

function whileMoving({ stage, paused }: ReportedWaves): string {
  if (stage === 'stopped') return stage;
  if (paused) return 'waiting-paused';
  return stage === 'rolling-back' ? stage : 'running';
}

/** For a rollout that an earlier release began, which counted only for the whole fleet. */
function uncounted(state: string, { outcome }: ReportedWaves): string {
  if (state === 'approval') return 'pending';
  if (state !== 'done' || outcome === null) return state;
  return outcome === 'partly' ? 'ended' : outcome;
}
