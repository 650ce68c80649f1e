/**
 * Opens or closes many replicas, a few at a time, with a time limit for each. A disk that does not
 * respond therefore delays only its own replica.
 */
import { withTimeLimit } from '../../core/time/time-limit.ts';

export interface Patience {
  readonly atOnce: number;
  /** How long one item may keep the others, and the caller, waiting. */
  readonly patienceMs: number;
}

/**
 * Runs `work`, which must not reject, for each item.
 * @returns the items whose work has not ended in time, with that work, which continues
 */
export async function parallelWithTimeout<Item>(
  items: readonly Item[],
  { atOnce, patienceMs }: Patience,
  work: (item: Item) => Promise<void>,
): Promise<ReadonlyMap<Item, Promise<void>>> {
  const waiting = [...items];
  const late = new Map<Item, Promise<void>>();
  const next = async (): Promise<void> => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) {
      const one = item;
      const done = work(one).then(() => void late.delete(one));
      late.set(one, done);
      await within(done, patienceMs);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, next));
  return late;
}

/** Whether the work has ended in time. @throws what the work throws in that time */
export function within(work: Promise<unknown>, patienceMs: number): Promise<boolean> {
  const ended = work.then(() => true);
  return withTimeLimit(ended, patienceMs, () => false);
}
