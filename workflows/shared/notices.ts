/**
 * Sends a notification when a cluster rollout or a migration needs an operator, once for each
 * event. The notification goes through the store, and the workflow's own work never waits for it.
 */
import { condition, workflowInfo } from '@temporalio/workflow';

import type { Notice } from '../../activities/contract.ts';
import { lastingMs, waitRuleOf } from '../../core/view/waits.ts';
import { ofRun, storeCalls } from './store-calls.ts';

export interface NoticeEvent extends Omit<Notice, 'subject'> {
  /** Identifies the event, and stays the same for as long as the event lasts. */
  readonly key: string;
  /** An event that is over within this time is not worth a notification. */
  readonly afterMs?: number;
}

/** The key of the last notified event, by topic. This record is part of a workflow's state. */
export type Notified = Record<string, string>;

/** The event to notify for a wait; null if the wait needs no person. */
export function waitEvent(
  waiting: { readonly kind: string; readonly reason: string; readonly remedy: string } | null,
): NoticeEvent | null {
  const { person, isFailure } = waitRuleOf(waiting?.kind);
  if (waiting === null || person === 'never') return null;
  return {
    key: waiting.kind,
    kind: isFailure ? 'failed' : 'waiting',
    text: `${waiting.reason} (${waiting.remedy})`,
    ...(person === 'if-it-lasts' && { afterMs: lastingMs }),
  };
}

interface Topic {
  readonly topic: string;
  readonly subject: string;
  readonly event: () => NoticeEvent | null;
  /**
   * If true, an event that outlasts `afterMs` is only marked as due, and problems.ts sends the
   * notification. The end of a run is still sent from here.
   */
  readonly defers?: () => boolean;
}

export function isDue(notified: Notified | undefined, topic: string, key: string): boolean {
  return notified?.[`due ${topic}`] === key;
}

/**
 * Returns a source of ids for one topic's notifications. A sender keeps the id in its state until
 * the store confirms, so that the store recognizes a repetition after continue-as-new.
 */
export function noticeIds(topic: string): (kind: Notice['kind']) => string {
  let count = 0;
  return (kind) => {
    const { workflowId, runId } = workflowInfo();
    return `${workflowId}/${runId}/${topic}-${(count += 1)}/${kind}`;
  };
}

/**
 * Sends a notification for each new event of the topic, until the workflow ends.
 * @returns a function that tells whether the current event has been notified
 */
export function keepNotifying(
  notified: Notified,
  { topic, subject, event, defers }: Topic,
): () => boolean {
  const keyNow = () => event()?.key ?? '';
  const isNotified = () => keyNow() === (notified[topic] ?? '');
  const nextId = noticeIds(topic);
  const idField = (key: string): string => `unconfirmed ${topic} ${key}`;
  // Forget the ids of events that have ended since the previous run, so that an event that returns
  // gets a new id.
  for (const field of Object.keys(notified))
    if (field.startsWith(idField('')) && field !== idField(keyNow())) delete notified[field];
  const run = async () => {
    for (;;) {
      await condition(() => !isNotified());
      const { key = '', afterMs = 0 } = event() ?? {};
      if (afterMs > 0 && (await condition(() => keyNow() !== key, afterMs))) continue;
      const present = event();
      if (defers?.() === true && key !== 'ended') notified[`due ${topic}`] = key;
      else if (present?.key === key) {
        const { kind, text } = present;
        const id = (notified[idField(key)] ??= nextId(kind));
        // If the store refuses the notification, it logs the reason itself.
        await storeCalls()
          .notify(ofRun({ id, kind, subject, text }, { isEnd: key === 'ended' }))
          .catch(() => {});
      }
      delete notified[idField(key)];
      notified[topic] = key;
    }
  };
  void run();
  return isNotified;
}
