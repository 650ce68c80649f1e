/** The texts of a run's report that the commands and the page share. Pure. */
import type { NoWrites } from '../raft/no-writes.ts';
import { bytesText, countText, durationText } from '../text/amount-text.ts';
import { headlineOf, type Headline } from './headlines.ts';

type Amount = number | null;

interface Sizes {
  readonly bytesBefore: Amount;
  readonly bytesAfter: Amount;
  readonly freedBytes: Amount;
}

interface Totals extends Sizes {
  readonly members: number;
  readonly finalized: number;
  readonly unchanged?: number;
  readonly longestDowntimeMs: Amount;
}

export const figureNames = ['before', 'after', 'freed', 'downtime'] as const;

const noWritesTexts: Readonly<Record<NoWrites, string>> = {
  quorum: 'no writes',
  election: 'no writes until an election',
};

/** The table cells of a member, in the order of {@link figureNames}. */
export function figureTexts(
  member: Sizes & { readonly downtimeMs: Amount; readonly noWrites?: NoWrites },
): string[] {
  const { bytesBefore, bytesAfter, freedBytes, downtimeMs, noWrites } = member;
  const down = `${downText(downtimeMs)}${noWrites === undefined ? '' : ` (${noWritesTexts[noWrites]})`}`;
  const sizes = [bytesBefore, bytesAfter, freedBytes];
  return [...sizes.map((bytes) => (bytes === null ? '-' : bytesText(bytes))), down];
}

export function downText(downtimeMs: Amount): string {
  if (downtimeMs === null) return '-';
  return downtimeMs === 0 ? 'none' : durationText(downtimeMs);
}

export interface Ended {
  readonly outcome: string;
  readonly totals?: Pick<Totals, 'members' | 'unchanged'>;
}

/** Whether the run left every member unchanged. The outcome of such a run is also `finalized`. */
export function hadNothingToDo({ outcome, totals }: Ended): boolean {
  return outcome === 'finalized' && totals !== undefined && totals.unchanged === totals.members;
}

export function endedHeadline(run: Ended): Headline {
  const headline = headlineOf(run.outcome);
  return hadNothingToDo(run) ? { ...headline, text: 'Nothing to do' } : headline;
}

/** Such as `ann, who triggered schedule weekly`. */
export function starterText({
  startedBy,
  schedule,
}: {
  readonly startedBy: string;
  readonly schedule?: string | undefined;
}): string {
  const isTriggered = schedule !== undefined && startedBy !== `schedule ${schedule}`;
  return isTriggered ? `${startedBy}, who triggered schedule ${schedule}` : startedBy;
}

/** Such as `2 of 3 members finalized, 46 MiB freed, longest downtime 4 s`. */
export function totalsText(totals: Totals): string {
  const { members, finalized, unchanged = 0, freedBytes, longestDowntimeMs } = totals;
  if (members === 0) return 'no member was touched';
  if (unchanged === members) return `${countText(members, 'member')} unchanged`;
  return [
    `${finalized} of ${countText(members, 'member')} finalized`,
    freedBytes !== null && `${bytesText(freedBytes)} freed`,
    longestDowntimeMs !== null && `longest downtime ${downText(longestDowntimeMs)}`,
  ]
    .filter(Boolean)
    .join(', ');
}

/** Null if no member's sizes were measured. */
export function sizesText({ bytesBefore, bytesAfter }: Sizes): string | null {
  if (bytesBefore === null || bytesAfter === null) return null;
  return `${bytesText(bytesBefore)} before, ${bytesText(bytesAfter)} after`;
}
