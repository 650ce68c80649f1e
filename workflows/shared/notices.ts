/**
 * Tells somebody when a cluster rollout or a migration needs an operator, once for each event. The
 * notification goes through the store, and the workflow's own work never waits for it.
 */
import { condition } from '@temporalio/workflow';

import type { Notice } from '../../activities/contract.ts';
import { storeCalls } from './store-calls.ts';

export interface NoticeEvent extends Omit<Notice, 'subject'> {
  /** The same for as long as the event lasts. */
  readonly key: string;
  /** An event that is over within this time is not worth a notification. */
  readonly afterMs?: number;
}

/** By topic, the key of the event that was notified last. It is part of a workflow's state. */
export type Notified = Record<string, string>;

/** A restart, an election or a short outage of an agent takes less. */
const passingMs = 5 * 60_000;

/** The kind of notification for each reason to wait that needs one, and its delay. */
const waits: Readonly<Record<string, Pick<NoticeEvent, 'kind' | 'afterMs'>>> = {
  failed: { kind: 'failed' },
  stopped: { kind: 'failed' },
  held: { kind: 'failed' },
  approval: { kind: 'waiting' },
  finalize: { kind: 'waiting' },
  cancelled: { kind: 'waiting' },
  // Only once its fleet no longer follows the cluster.
  slot: { kind: 'waiting' },
  'host-unreachable': { kind: 'waiting', afterMs: passingMs },
  health: { kind: 'waiting', afterMs: passingMs },
};

export function waitEvent(
  waiting: { readonly kind: string; readonly reason: string; readonly remedy: string } | null,
): NoticeEvent | null {
  const how = waiting && waits[waiting.kind];
  if (waiting === null || !how) return null;
  return { ...how, key: waiting.kind, text: `${waiting.reason} (${waiting.remedy})` };
}

/** Runs alongside a workflow until it ends. @returns whether the present event has been notified */
export function keepNotifying(
  notified: Notified,
  { topic, subject, event }: { topic: string; subject: string; event: () => NoticeEvent | null },
): () => boolean {
  const keyNow = () => event()?.key ?? '';
  const isTold = () => keyNow() === (notified[topic] ?? '');
  const run = async () => {
    for (;;) {
      await condition(() => !isTold());
      const { key = '', afterMs = 0 } = event() ?? {};
      if (afterMs > 0 && (await condition(() => keyNow() !== key, afterMs))) continue;
      const present = event();
      if (present?.key === key) {
        const { kind, text } = present;
        // A store that refuses it says so in its own log.
        await storeCalls()
          .notify({ kind, subject, text })
          .catch(() => {});
      }
      notified[topic] = key;
    }
  };
  void run();
  return isTold;
}
