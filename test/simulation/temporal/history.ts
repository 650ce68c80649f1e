/** The messages of a run, as the handover reads them from Temporal's history. */
import { ActivityFailure, ApplicationFailure } from '@temporalio/common';

import type { Message } from '../../../worker/control/handover/earlier-run.ts';

export class History {
  readonly messages: Message[] = [];
  /** The run's code has seen the events before this one. */
  seenTo = 0;
  #events = 0;

  add(kind: Message['kind'], name: string, given: unknown): Message {
    const message = { kind, name, given: given ?? {}, ...this.#next() };
    this.messages.push(message);
    return message;
  }

  /** A time-out and a cancellation leave a call without an end. */
  addCall(name: string, request: unknown, answer: Promise<unknown>): void {
    const call = this.add('call', name, request);
    answer.then(
      (result) => (call.end = { ...this.#next(), result }),
      (error: unknown) => {
        const cause = error instanceof ActivityFailure ? error.cause : null;
        if (!(cause instanceof ApplicationFailure)) return;
        const { type, message: reason, details } = cause;
        call.end = {
          ...this.#next(),
          failure: { code: type ?? '', reason, details: details?.[0] },
        };
      },
    );
  }

  endTask(): void {
    this.seenTo = this.#next().at;
  }

  #next(): Pick<Message, 'at' | 'atMs'> {
    return { at: (this.#events += 1), atMs: Date.now() };
  }
}
