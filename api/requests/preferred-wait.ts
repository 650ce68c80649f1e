/** Reads `Prefer: wait=<seconds>` (RFC 7240), which sets how long a change may take to answer. */
import { limits } from '../limits.ts';

/** Returns the seconds, up to the limit. An absent or malformed preference yields null. */
export function preferredWait(header: string | readonly string[] = []): number | null {
  const preference = /(?:^|,)\s*wait\s*=\s*("?)(\d+)\1\s*(?:[,;]|$)/i;
  const seconds = preference.exec([header].flat().join())?.[2];
  return seconds === undefined ? null : Math.min(Number(seconds), limits.waitSeconds);
}
