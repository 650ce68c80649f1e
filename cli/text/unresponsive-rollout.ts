/** Explains a rollout whose workflow does not answer, and what is safe meanwhile. */
import pc from 'picocolors';

import type { RunState } from '../../client/temporal/workflow-calls.ts';
import type { Unanswered } from '../../core/view/run-view.ts';

/** @param why absent if it is not known */
export function silentRollout(run: RunState, member: string, why?: Unanswered | null): string[] {
  if (run !== 'running') return [];
  const local = `${pc.bold('see:')}  quorumshift status --local ${member}  (on its machine)`;
  if (why?.remedy !== undefined) return [local, never()];
  if (why?.kind !== 'no-worker') {
    return [
      `${pc.bold('safe:')} leave it as it is, and ask again`,
      `${pc.bold('see:')}  quorumshift doctor`,
      local,
      never(),
    ];
  }
  return [
    'No step starts without it. Steps in progress finish on their machines. No write is lost.',
    `${pc.bold('safe:')} leave it as it is`,
    `${pc.bold('safe:')} quorumshift control  (or dev, if you used that): the rollout continues where it stopped`,
    local,
    never(),
  ];
}

function never(): string {
  return `${pc.bold('never:')} control, stop or move members by hand during the rollout`;
}
