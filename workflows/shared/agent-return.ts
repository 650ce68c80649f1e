/**
 * Waits for agents that are down. One call waits in each agent's queue, for however long it takes.
 * The agent picks it up as soon as it is back, and a history has no more events after a month than
 * after a minute.
 */
import { CancellationScope, condition } from '@temporalio/workflow';

import { agentCalls } from './agent-calls.ts';

/** @returns the machine whose agent is back; null if `isOver` or the time ended the wait */
export async function firstBack(
  hosts: readonly string[],
  isOver: () => boolean,
  untilMs: number,
): Promise<string | null> {
  const back: string[] = [];
  const isBack = await untilOneIsBack(hosts, isOver, untilMs, (host) => void back.push(host));
  return isBack ? (back[0] ?? null) : null;
}

/** @returns whether an agent is back; false if `isOver` or the time ended the wait */
export async function untilOneIsBack(
  hosts: readonly string[],
  isOver: () => boolean = () => false,
  untilMs: number = Infinity,
  onEnd: (host: string) => void = () => {},
): Promise<boolean> {
  let isBack = false;
  const ping = (host: string): Promise<unknown> => {
    const call = agentCalls(host).back.ping();
    call.finally(() => onEnd(host)).catch(() => {});
    return call;
  };
  const scope = new CancellationScope();
  const answered = scope
    .run(() => Promise.race(hosts.map(ping)))
    // An agent that refuses the call has also responded.
    .then(
      () => void (isBack = true),
      () => void (isBack = true),
    );
  try {
    const hasEnded = () => isBack || isOver();
    if (untilMs === Infinity) await condition(hasEnded);
    else await condition(hasEnded, Math.max(1, untilMs - Date.now()));
    return isBack;
  } finally {
    scope.cancel();
    await answered;
  }
}
