/** Which members have left the group, while one has trouble (departures.ts). */

export interface DepartureSearch {
  /** When the trouble began, or an agent came back. */
  readonly sinceMs: number;
  readonly members: readonly string[];
  /** Those of the members whose replicas were deleted. */
  readonly deleted?: readonly string[];
  /** Those that serve without a record of their migrations. */
  readonly rebuilt?: readonly string[];
  /** The group has a server that the rollout does not know, as after a replacement. */
  readonly hasNewServer?: boolean;
  /** The machines that gave the last check no valid answer, and those that answer pings again. */
  readonly silent?: readonly string[];
  readonly returned?: readonly string[];
}

export class Departed {
  search?: DepartureSearch;
  /** By member, since when it has had a successor in a healthy group (replaced-members.ts). */
  replaced: Readonly<Record<string, number>> = {};
  /** Who has requested that the deleted members are given up. */
  dropsDeletedFor?: string;
}

type Whole = { readonly departed: Departed };

export function noteSearch({ departed }: Whole, search: DepartureSearch): DepartureSearch {
  return (departed.search = search);
}

export function endSearch({ departed }: Whole): void {
  delete departed.search;
  departed.replaced = {};
}

/** Keeps the start times of these members, and resets those of all others. */
export function noteReplaced({ departed }: Whole, names: readonly string[], nowMs: number): void {
  const since = new Map(Object.entries(departed.replaced));
  departed.replaced = Object.fromEntries(names.map((name) => [name, since.get(name) ?? nowMs]));
}

export function requestDrop({ departed }: Whole, by: string): void {
  departed.dropsDeletedFor = by;
}

export function endDrop({ departed }: Whole): void {
  delete departed.dropsDeletedFor;
}
