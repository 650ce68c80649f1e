/** Explains a rollout whose workflow does not answer, and what is safe meanwhile. */
import pc from 'picocolors';

import type { RunState } from '../../client/temporal/workflow-calls.ts';

export function silentRollout(run: RunState, member: string): string[] {
  const silent = 'the workflow does not answer: is a control worker running?';
  if (run !== 'running') return [silent];
  return [
    silent,
    'No step starts until it does. Steps in progress finish on their machines. No write is lost.',
    `${pc.bold('safe:')} leave it as it is`,
    `${pc.bold('safe:')} quorumshift control  (or dev, if you used that): the rollout continues where it stopped`,
    `${pc.bold('see:')}  quorumshift status --local ${member}  (on its machine)`,
    `${pc.bold('never:')} control, stop or move members by hand during the rollout`,
  ];
}
