/** What clients need to know of the queries that workflows/shared/early-events.ts fails. */
import { markers } from '../text/frozen-texts.ts';

/** The argument of a query to a closed run, whose last events will never get a workflow task. */
export const runIsClosed = 'run-is-closed';

/** Whether a query that failed with this message came too early, and should be repeated. */
export function isEarlyQuery(message: string): boolean {
  return message.includes(markers.earlyQuery);
}
