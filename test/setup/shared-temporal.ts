/** The run's one Temporal server with its control worker, for test files that kill neither. */
import { inject } from 'vitest';

export interface SharedTemporal {
  readonly address: string;
  readonly namespace: string;
}

/**
 * Starts them if no file has yet. Use task queues and workflow ids of your own. Start no control
 * worker with a store here, because other files' migrations would then wait for that store.
 */
export async function sharedTemporal(): Promise<SharedTemporal> {
  const response = await fetch(inject('temporalStarter'));
  const body = await response.text();
  if (!response.ok) throw new Error(body);
  const shared: SharedTemporal = JSON.parse(body);
  return shared;
}
