/** Shows the standing freezes above every screen. */
import type { VNode } from 'preact';

import { standingAt, zonedFreezeText } from '../../core/migration/freezes.ts';
import { useAnswer } from '../answer.ts';
import { freezes, freezeZone, readFreezes } from './freezes.ts';

const askEveryMs = 5_000;
const mostShown = 3;

export function FreezeBanner(): VNode | null {
  const asking = { name: 'the freezes', everyMs: askEveryMs, isAside: true } as const;
  const { refusal } = useAnswer(readFreezes, asking);
  if (refusal !== null) {
    return (
      <p class="callout tone-failed" role="alert">
        <strong>It is not known whether anything is frozen.</strong> {refusal.message}.
      </p>
    );
  }
  const standing = standingAt(freezes.value ?? [], Date.now());
  if (standing.length === 0) return null;
  const more = standing.length - mostShown;
  return (
    <aside class="callout tone-held" aria-label="Standing freezes">
      {standing.slice(0, mostShown).map((one) => (
        <p key={one.id}>
          <strong>Frozen:</strong> {zonedFreezeText(one, freezeZone.value)}
        </p>
      ))}
      <p>
        <a href="#/freezes">{more > 0 ? `See these and ${more} more` : 'See the freezes'}</a>
      </p>
    </aside>
  );
}
