/** The store worker's part of the handover (OPS-24). */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';

import type { ControlStore } from '../../../control/store/control-store.ts';
import { previousStoreTaskQueue, storeTaskQueue } from '../../../core/ids.ts';
import { keepPolling } from '../../temporal/keep-polling.ts';
import { withOwnSignal } from '../../temporal/own-signal.ts';
import { strandedRuns, strandedText } from './stranded-runs.ts';

/**
 * The delay before the first check. By then the runs that can be handed over have left their
 * queues, and need not be read.
 */
const firstLookMs = 15_000;
const lookMs = 5 * 60_000;

/**
 * Polls the previous release's store queue, because that release's commands use the store only if
 * the queue is polled. The tasks there belong to runs that are being handed over, and are dropped.
 */
export async function showStore(client: Client, signal: AbortSignal): Promise<void> {
  if (previousStoreTaskQueue === storeTaskQueue) return;
  const { namespace, identity } = client.options;
  const asked = { namespace, identity, taskQueue: { name: previousStoreTaskQueue } };
  return keepPolling(client, { signal }, () => client.workflowService.pollActivityTaskQueue(asked));
}

/** Notifies once of each run that cannot be handed over, until `signal` is aborted. */
export async function notifyOfStranded(
  client: Client,
  store: ControlStore,
  signal: AbortSignal,
): Promise<void> {
  const look = async (): Promise<void> => {
    for (const run of (await strandedRuns(client)).stranded) {
      const { problem, remedy } = await strandedText(client, run);
      const { workflowId: subject, runId } = run;
      const text = `${problem}. ${remedy}`;
      await store.notices.put({
        id: `${subject}/${runId}/stranded`,
        kind: 'failed',
        subject,
        text,
      });
    }
  };
  for (let ms = firstLookMs; await delay(ms, true, { signal }).catch(() => false); ms = lookMs) {
    // The control worker logs why it cannot read the runs.
    await withOwnSignal(signal, (own) => client.withAbortSignal(own, look)).catch(() => {});
  }
}
