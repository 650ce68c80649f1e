import type { ComponentChildren } from 'preact';

import type { Wait } from '../../core/view/run-view.ts';
import { withShortDigests } from '../wording.ts';
import { Shape, waitHeadline } from './mark.tsx';
import { Since } from './time.tsx';

/** Why nothing moves, since when, and what to do. */
export function Waiting({
  waiting,
  children,
}: {
  readonly waiting: Wait | null;
  /** In place of the remedy. */
  readonly children?: ComponentChildren;
}) {
  // The list of members shows the one that a rollout waits for.
  if (waiting === null || waiting.kind === 'member') return null;
  const { kind, reason, remedy, sinceMs } = waiting;
  const { tone, text } = waitHeadline(kind);
  const isSaid = children === undefined && remedy === text.toLowerCase();
  return (
    <div class={`callout why tone-${tone}`}>
      <Shape tone={tone} />
      <div>
        <p>{withShortDigests(reason)}</p>
        {!isSaid && <p class="soft">What to do: {children ?? remedy}</p>}
      </div>
      {sinceMs !== null && (
        <small>
          <Since ms={sinceMs} />
        </small>
      )}
    </div>
  );
}
