import type { ComponentChildren } from 'preact';

import type { Wait } from '../../core/view/run-view.ts';
import { sinceText } from '../clock.ts';
import { waitShown } from '../state-text.ts';
import { Mark } from './mark.tsx';

/** Why nothing moves, since when, and what to do. */
export function Waiting({
  waiting,
  children,
}: {
  readonly waiting: Wait | null;
  /** In place of the remedy. */
  readonly children?: ComponentChildren;
}) {
  if (waiting === null) return null;
  const { kind, reason, remedy, sinceMs } = waiting;
  const shown = waitShown(kind);
  const isSaid = remedy === shown.text.toLowerCase();
  return (
    <div class="why">
      <Mark {...shown} /> {sinceMs !== null && <small>for {sinceText(sinceMs)}</small>}
      <p>{reason}</p>
      {children === undefined && isSaid ? null : (
        <p class="soft">What to do: {children ?? remedy}</p>
      )}
    </div>
  );
}
