/**
 * A workflow accepts a decision before the machine sees it. A command therefore looks a little
 * longer, so that it does not report success for a decision that the machine refuses.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { fail, type ErrorCode } from '../../core/errors.ts';
import { codeOfWait } from '../../core/text/frozen-texts.ts';
import type { Waiting } from '../../workflows/messages.ts';

/** An agent that runs decides well within this time. Any later refusal is in the status. */
const patienceMs = 8_000;
const pollMs = 150;

const refusals: readonly ErrorCode[] = ['order.refused', 'rollback.refused', 'site.refused'];

const isRefusal = (wait: Waiting): boolean => refusals.some((code) => code === codeOfWait(wait));

export interface Seen {
  /** The waits of the migrations that the decision concerns. */
  readonly waits: readonly (Waiting | null | undefined)[];
  /** The decision is still on its way to a machine. */
  readonly isPending: boolean;
}

/** @throws `request.refused` */
export async function requireNotRefused(look: () => Promise<Seen>): Promise<void> {
  for (const endMs = Date.now() + patienceMs; Date.now() < endMs; await delay(pollMs)) {
    // The request has been accepted, even if the status cannot be read.
    const { waits = [], isPending = false } = (await look().catch(() => null)) ?? {};
    const refusal = waits.find((wait) => wait && isRefusal(wait));
    if (refusal) throw fail('request.refused', { reason: refusal.reason, remedy: refusal.remedy });
    if (!isPending) return;
  }
}
