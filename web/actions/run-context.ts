/** What the buttons of every kind of run know, also before its first state has arrived. */
import type { Situation } from '../../core/situation/situation.ts';
import type { RunView } from '../../core/view/run-view.ts';
import type { Live } from '../live.ts';
import type { ActionContext, Subject } from './definitions.ts';

/** These need no workflow that answers, and do no harm in any state (OPS-20). */
export const holdActions: readonly string[] = ['pause', 'stop'];

export function runContext(
  subject: Subject,
  { state, refusal }: Live<{ readonly summary: RunView; readonly situation?: Situation }>,
): ActionContext {
  if (state === null) return { subject, allowed: refusal?.mayPass === false ? [] : holdActions };
  const { summary, situation } = state;
  const goal = summary.policy.length > 0 && { goal: summary };
  return { subject, allowed: summary.actions, next: summary.next, situation, ...goal };
}
