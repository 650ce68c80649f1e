/**
 * The server keeps at most 4 KiB of the last failure of an activity that it retries. It replaces a
 * larger one by a failure of its own, whose cause is the beginning of the real one.
 */
const replacement = 'Failure exceeds size limit.';

/** The server's words for a step whose agent was killed or cut off. */
const silence = 'activity Heartbeat timeout';

/** The real message of a failure, given its own and that of its cause. */
export function failureMessage(own?: string | null, ofCause?: string | null): string | null {
  if (own === silence) return 'its agent stopped reporting (heartbeat timeout)';
  return (own === replacement && ofCause) || (own ?? null);
}
