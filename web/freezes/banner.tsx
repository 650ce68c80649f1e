/** Shows the standing freezes above every screen. */
import type { VNode } from 'preact';

import { freezeText, standingAt } from '../../core/migration/freezes.ts';
import { useAnswer } from '../answer.ts';
import { freezes, readFreezes } from './freezes.ts';

const askEveryMs = 10_000;
const mostShown = 3;

export function FreezeBanner(): VNode | null {
  useAnswer(readFreezes, 'freezes', askEveryMs);
  const standing = standingAt(freezes.value ?? [], Date.now());
  if (standing.length === 0) return null;
  const more = standing.length - mostShown;
  return (
    <aside class="callout tone-held" aria-label="Standing freezes">
      {standing.slice(0, mostShown).map((one) => (
        <p key={one.id}>
          <strong>Frozen:</strong> {freezeText(one)}
        </p>
      ))}
      <p>
        <a href="#/freezes">{more > 0 ? `See these and ${more} more` : 'See the freezes'}</a>
      </p>
    </aside>
  );
}
