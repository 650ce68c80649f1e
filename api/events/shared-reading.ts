/** One reading for all callers: those who ask while it runs, or soon after it began. */
export function sharedReading<Value>(
  read: () => Promise<Value>,
  freshMs: number,
): (maxAgeMs?: number) => Promise<Value> {
  let last: { readonly beganMs: number; readonly value: Promise<Value> } | null = null;
  let isReading = false;
  return (maxAgeMs = freshMs) => {
    const nowMs = performance.now();
    // A failure is shared too, so that a server in trouble is not asked more often.
    if (last === null || (!isReading && nowMs - last.beganMs >= maxAgeMs)) {
      isReading = true;
      last = { beganMs: nowMs, value: read().finally(() => (isReading = false)) };
    }
    return last.value;
  };
}
