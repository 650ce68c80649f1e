/** The texts of a run's report that the commands and the page share. Pure. */
import { bytesText, countText, durationText } from '../text/amount-text.ts';

type Amount = number | null;

interface Sizes {
  readonly bytesBefore: Amount;
  readonly bytesAfter: Amount;
  readonly freedBytes: Amount;
}

interface Totals extends Sizes {
  readonly members: number;
  readonly finalized: number;
  readonly longestDowntimeMs: Amount;
}

export const figureNames = ['before', 'after', 'freed', 'downtime'] as const;

/** The cells of a member, in the order of {@link figureNames}. */
export function figureTexts(member: Sizes & { readonly downtimeMs: Amount }): string[] {
  const { bytesBefore, bytesAfter, freedBytes, downtimeMs } = member;
  const sizes = [bytesBefore, bytesAfter, freedBytes];
  return [...sizes.map((bytes) => (bytes === null ? '-' : bytesText(bytes))), downText(downtimeMs)];
}

export function downText(downtimeMs: Amount): string {
  if (downtimeMs === null) return '-';
  return downtimeMs === 0 ? 'none' : durationText(downtimeMs);
}

/** Such as `2 of 3 members finalized, 46 MiB freed, longest downtime 4 s`. */
export function totalsText({ members, finalized, freedBytes, longestDowntimeMs }: Totals): string {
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
