/** Processes at most `atOnce` items at a time, and returns the results in the order of `items`. */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  atOnce: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  // All workers share one iterator.
  const open = items.entries();
  const takeNext = async () => {
    for (const [i, item] of open) results[i] = await work(item);
  };
  await Promise.all(Array.from({ length: atOnce }, takeNext));
  return results;
}
