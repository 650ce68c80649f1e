/** A hidden tab asks the server nothing, and catches up as soon as it is shown. */

/** @param look returns the time until its next call, or null after its last */
export async function repeatWhileVisible(
  look: () => Promise<number | null>,
  end: AbortSignal,
): Promise<void> {
  for (;;) {
    while (document.hidden && !end.aborted) await visibilityChange(end, null);
    const pauseMs = end.aborted ? null : await look();
    if (pauseMs === null || end.aborted) return;
    await visibilityChange(end, pauseMs);
  }
}

/** Also resolves at the end, and after `withinMs`. */
function visibilityChange(end: AbortSignal, withinMs: number | null): Promise<void> {
  return new Promise((resolve) => {
    const over = new AbortController();
    const done = (): void => {
      over.abort();
      resolve();
    };
    if (withinMs !== null) setTimeout(done, withinMs);
    document.addEventListener('visibilitychange', done, { signal: over.signal });
    end.addEventListener('abort', done, { signal: over.signal });
  });
}
