/**
 * Opens or closes many replicas, a few at a time, with a time limit for each. A disk that does not
 * respond therefore delays only its own replica.
 */
import pLimit from 'p-limit';
import pTimeout from 'p-timeout';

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
  const late = new Map<Item, Promise<void>>();
  await pLimit(atOnce).map(items, (item) => {
    const done = work(item).then(() => void late.delete(item));
    late.set(item, done);
    return pTimeout(done, { milliseconds: patienceMs, message: false });
  });
  return late;
}
