/**
 * A workflow accepts a decision before the machine sees it. A command therefore looks a little
 * longer, so that it does not report success for a decision that the machine refuses.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { fail, type ErrorCode } from '../../core/errors.ts';
import type { Waiting } from '../../workflows/messages.ts';

/** An agent that runs decides well within this time. Any later refusal is in the status. */
const patienceMs = 8_000;
const pollMs = 150;

/** Finalize first runs the probe, which waits for a node that is down. */
export const finalizePatienceMs = 30_000;

const refusals: readonly ErrorCode[] = [
  'order.refused',
  'rollback.refused',
  'site.refused',
  'finalize.target-damaged',
  'finalize.damage-unrecorded',
  'finalize.node-unhealthy',
  'record.reverted',
];

const isRefusal = (wait: Waiting): boolean => refusals.some((code) => code === wait.code);

export interface Seen {
  /** The waits of the migrations that the decision concerns. */
  readonly waits: readonly (Waiting | null | undefined)[];
  /** The decision is still on its way to a machine. */
  readonly isPending: boolean;
  /** A refusal that the command has recognised itself. */
  readonly refusal?: Pick<Waiting, 'reason' | 'remedy'> | undefined;
}

export function refusalAmong(waits: Seen['waits']): Waiting | undefined {
  return waits.find((wait) => wait && isRefusal(wait)) ?? undefined;
}

/** @throws `request.refused` */
export async function requireNotRefused(
  look: () => Promise<Seen>,
  withinMs: number = patienceMs,
): Promise<void> {
  for (const endMs = Date.now() + withinMs; Date.now() < endMs; await delay(pollMs)) {
    // The request has been accepted, even if the status cannot be read.
    const { waits = [], isPending = false, refusal: own } = (await look().catch(() => null)) ?? {};
    const refusal = own ?? refusalAmong(waits);
    if (refusal) throw fail('request.refused', { reason: refusal.reason, remedy: refusal.remedy });
    if (!isPending) return;
  }
}
