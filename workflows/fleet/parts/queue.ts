/** A fleet's position in the order of its pinned configuration. */
import type { FleetCluster as Listed } from '../../../activities/contract.ts';

/** A cluster that has not begun, with its position in the pinned configuration. */
export interface Candidate extends Listed {
  readonly position: number;
}

export class Queue {
  /** The number of clusters in the pinned configuration; 0 until it is read. */
  total = 0;
  /** All positions below `cursor` have begun. `ahead` lists the later positions that have begun. */
  cursor = 0;
  ahead: readonly number[] = [];
  /**
   * The clusters that were read ahead from the pinned configuration. `nextPage` is null once every
   * page has been read.
   */
  candidates: readonly Candidate[] = [];
  nextPage: number | null = 0;
  /** The number of clusters that have begun so far. */
  begun = 0;
  /** The clusters that an operator skipped before they began. */
  skip: readonly string[] = [];
}

type Whole = { readonly queue: Queue };

export function noteTotal({ queue }: Whole, total: number): void {
  queue.total = total;
}

export function addCandidates({ queue }: Whole, page: Candidate[], next: number | null): void {
  const known = new Set(queue.candidates.map(({ position }) => position));
  queue.candidates = [...queue.candidates, ...page.filter(({ position }) => !known.has(position))];
  queue.nextPage = next;
}

export function addSkips({ queue }: Whole, clusters: readonly string[]): void {
  queue.skip = [...new Set([...queue.skip, ...clusters])];
}

export function hasBegun({ queue: { cursor, ahead } }: Whole, position: number): boolean {
  return position < cursor || ahead.includes(position);
}

/** Records that the cluster at this position has begun, or never will. */
export function passPosition({ queue }: Whole, position: number): void {
  const ahead = new Set([...queue.ahead, position]);
  while (ahead.delete(queue.cursor)) queue.cursor += 1;
  queue.ahead = [...ahead].filter((one) => one > queue.cursor);
  queue.candidates = queue.candidates.filter((one) => one.position !== position);
}

/** @returns the cluster's number among those that have begun */
export function noteBegun(state: Whole, position: number): number {
  passPosition(state, position);
  return (state.queue.begun += 1);
}
