/** What the buttons of every kind of run know, also before its first state has arrived. */
import { whyRequestWaits, type HeldRun } from '../../core/view/request-wait.ts';
import type { RunView } from '../../core/view/run-view.ts';
import type { Live } from '../live.ts';
import type { ActionContext, Subject } from './definitions.ts';

/** The actions that need no answering workflow, and do no harm in any state (OPS-20). */
export const holdActions: readonly string[] = ['pause', 'stop'];

export function runContext(
  subject: Subject & { readonly kind: 'replica' | 'cluster' | 'fleet' },
  { state, refusal }: Live<HeldRun & { readonly run: string; readonly summary: RunView }>,
): ActionContext {
  if (state === null) return { subject, allowed: refusal?.mayPass === false ? [] : holdActions };
  const { summary, situation } = state;
  const isRunning = state.run === 'running';
  const hasEnded = !isRunning && summary.waiting?.kind !== 'interrupted';
  return {
    subject,
    allowed: summary.actions,
    next: summary.next,
    situation,
    ...(isRunning && summary.unanswered === null && { workflow: 'answers' }),
    ...(hasEnded && { workflow: 'ended' }),
    whyWaits: (request) =>
      whyRequestWaits(state, { kind: subject.kind, request, nowMs: Date.now() }),
    ...(summary.policy.length > 0 && { goal: summary }),
  };
}
