/** The order and the words of the fleet's table, for every interface. */

/** The highest comes first. */
export function urgencyOf(row: {
  readonly health: string;
  readonly problems: readonly unknown[];
  readonly lastResult: { readonly outcome: string } | null;
}): number {
  if (row.health === 'unhealthy') return 4;
  if (row.problems.length > 0) return 3;
  if (row.lastResult !== null && row.lastResult.outcome !== 'finalized') return 2;
  return row.health === 'unknown' ? 1 : 0;
}

export function outcomeText({ outcome }: { readonly outcome: string }): string {
  return { finalized: 'succeeded', partly: 'partly done' }[outcome] ?? outcome.replace('-', ' ');
}

/** In its largest unit, such as "3 h ago". */
export function ageText(ms: number): string {
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 1) return 'just now';
  if (minutes < 60) return `${minutes} min ago`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ago` : `${Math.floor(hours / 24)} days ago`;
}
