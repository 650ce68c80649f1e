/**
 * Signals each queued hold to its run's workflow (OPS-20). The client also signals the hold, but
 * only if Temporal answers at that moment. A workflow that starts later reads the store itself.
 */
import type { ControlStore } from '../../control/store/control-store.ts';
import type { Messenger } from './pass-hold-on.ts';

export async function deliverHolds(
  { decisions }: Pick<ControlStore, 'decisions'>,
  signal: Messenger['signal'],
): Promise<void> {
  for (const queued of await decisions.queued()) {
    await signal(queued.decision.subject, { id: queued.runId, hold: queued.decision });
    await decisions.noteDelivered(queued);
  }
}
