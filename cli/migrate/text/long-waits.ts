/** Names a step that takes long, with the state of the server's unit. Pure. */
import { phaseDescription } from '../../../core/phases.ts';
import type { MemberView } from '../../../core/view/cluster-view.ts';
import type { MemberRecord } from '../../../remote/contract.ts';
import { longWaitMs } from '../../../remote/server-watch.ts';

/** A pipe gets a line whenever the text changes. */
const repeatMs = 60_000;

export function longWaitLine(
  { member, phase, stepMs = 0, unit }: MemberRecord,
  view: MemberView | undefined,
): string | null {
  // A member that waits for something else says so itself.
  if (phase === null || stepMs < longWaitMs || view?.waiting != null) return null;
  const seconds = (stepMs - ((stepMs - longWaitMs) % repeatMs)) / 1000;
  const step = phaseDescription(phase, view?.direction);
  return `${member} has been at "${step}" for over ${seconds} s${unit === undefined ? '' : `; ${unit}`}`;
}
