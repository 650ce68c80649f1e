/** Repeats work until it is stopped; stopping gives how often it was done. */
export function repeatedly(work: (round: number) => Promise<unknown>): () => Promise<number> {
  const end = new AbortController();
  const run = async () => {
    let round = 0;
    for (; !end.signal.aborted; round += 1) await work(round);
    return round;
  };
  const done = run();
  // A test that fails does not wait for it.
  done.catch(() => {});
  return () => {
    end.abort();
    return done;
  };
}
