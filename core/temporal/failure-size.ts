/**
 * The server keeps at most 4 KiB of the last failure of an activity that it retries. It replaces a
 * larger one by a failure of its own, whose cause is the beginning of the real one.
 */
const replacement = 'Failure exceeds size limit.';

/** The real message of a failure, given its own and that of its cause. */
export function failureMessage(own?: string | null, ofCause?: string | null): string | null {
  return (own === replacement && ofCause) || (own ?? null);
}
