/**
 * Keeps a recipient informed of a value. Intermediate versions may be skipped, but the recipient
 * always gets the newest.
 */
import { condition } from '@temporalio/workflow';

export interface Informed {
  /** The current value as text; null while there is no recipient. */
  readonly value: () => string | null;
  /** Sends the current state to the recipient. This function must not throw. */
  readonly send: () => Promise<unknown>;
  /** How long to wait for a newer value before sending; 0 sends the value at once. */
  readonly delayMs?: (sent: string | null) => number;
}

/**
 * Sends each new value until the workflow ends.
 * @returns a function that tells whether the newest value has been sent
 */
export function keepSent({ value, send, delayMs = () => 0 }: Informed): () => boolean {
  let sent: string | null = null;
  let isSending = false;
  const isNew = () => ![null, sent].includes(value());
  const run = async () => {
    for (;;) {
      await condition(isNew);
      const waitMs = delayMs(sent);
      if (waitMs > 0) await condition(() => !isNew() || delayMs(sent) === 0, waitMs);
      if (!isNew()) continue;
      sent = value();
      isSending = true;
      await send();
      isSending = false;
    }
  };
  void run();
  return () => !isSending && !isNew();
}
