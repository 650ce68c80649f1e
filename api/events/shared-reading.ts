/** One reading for all callers: those who ask while it runs, or soon after it began. */
export function sharedReading<Value>(
  read: () => Promise<Value>,
  freshMs: number,
): () => Promise<Value> {
  let last: { readonly beganMs: number; readonly value: Promise<Value> } | null = null;
  let isReading = false;
  return () => {
    const nowMs = performance.now();
    // A failure is shared too, so that a server in trouble is not asked more often.
    if (last === null || (!isReading && nowMs - last.beganMs >= freshMs)) {
      isReading = true;
      last = { beganMs: nowMs, value: read().finally(() => (isReading = false)) };
    }
    return last.value;
  };
}
