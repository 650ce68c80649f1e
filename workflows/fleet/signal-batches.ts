/**
 * A fleet's signals to its clusters go in batches, through an activity of the control worker.
 *
 * The server delivers a workflow's own signals one after another, each while it holds the sender's
 * lock, and it gives that lock to every incoming report first. So the more clusters are in
 * progress, the longer an emergency stop would wait. An activity's signals need no lock of the
 * fleet. Nor does its start, on a server that hands it to the worker that asked for it ("eager").
 */
import { condition, proxyActivities, uuid4 } from '@temporalio/workflow';

import type { SignalActivities, SignalToSend } from '../../activities/control/send-signals.ts';
import type { Deliver } from '../shared/outbox.ts';

/** How many are sent at once. The first signals of a stop go to the clusters in progress. */
const batchSignals = 25;

/** Retried until a control worker is available. Without one, the fleet cannot progress either. */
const { sendSignals } = proxyActivities<SignalActivities>({
  // An attempt that takes longer has lost its process.
  startToCloseTimeout: 10_000,
  retry: { initialInterval: 200, maximumInterval: 5_000 },
});

interface Waiting {
  readonly signal: SignalToSend;
  readonly answer: (isThere: boolean) => void;
}

/** Runs alongside the workflow until it ends. */
export function signalInBatches(): Deliver {
  const waiting: Waiting[] = [];
  const run = async () => {
    for (;;) {
      await condition(() => waiting.length > 0);
      while (waiting.length > 0) void sendBatch(waiting.splice(0, batchSignals));
    }
  };
  void run();
  return (workflowId, signal, ...args) => {
    return new Promise((answer) => {
      waiting.push({ signal: { workflowId, name: signal.name, args, requestId: uuid4() }, answer });
    });
  };
}

async function sendBatch(batch: readonly Waiting[]): Promise<void> {
  const answers = await sendSignals({ signals: batch.map(({ signal }) => signal) });
  const open: Waiting[] = [];
  for (const [n, one] of batch.entries()) {
    const isThere = answers[n] ?? null;
    if (isThere === null) open.push(one);
    else one.answer(isThere);
  }
  // Each round has fewer signals. If none of a batch arrives, the server retries the activity,
  // which adds no events to the history.
  if (open.length > 0) await sendBatch(open);
}
