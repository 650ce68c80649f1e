/** Limits how long a caller waits for work that cannot be cancelled. Not for workflows. */

/**
 * The outcome of `work`, or after `limitMs` what `whenLate` returns or throws. Late work continues,
 * and its outcome is ignored. No timer is left behind.
 */
export async function withTimeLimit<Result, Late>(
  work: Promise<Result>,
  limitMs: number,
  whenLate: () => Late,
): Promise<Result | Late> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const over = new Promise<void>((resolve) => (timer = setTimeout(resolve, limitMs)));
  try {
    return await Promise.race([work, over.then(whenLate)]);
  } finally {
    clearTimeout(timer);
  }
}
