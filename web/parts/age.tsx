/** Says how old the data on the screen is (freshness.ts). */
import type { VNode } from 'preact';

import { listText } from '../../core/situation/sentences.ts';
import { now, roughText } from '../clock.ts';
import { doubtOf, sources, type SourceState } from '../freshness.ts';
import { capitalized } from '../wording.ts';
import { Time } from './time.tsx';

function oldestMs(some: readonly SourceState[]): number {
  return Math.min(...some.map(({ answeredMs }) => answeredMs ?? Infinity));
}

/** In the header. */
export function Age(): VNode | null {
  const all = [...sources.value.values()];
  const old = all.filter((one) => doubtOf(one, now.value) !== null);
  const own = all.filter(({ everyMs, isAside }) => everyMs !== null && isAside !== true);
  const stream = own.find(({ isStream }) => isStream);
  const main = stream === undefined ? own : [stream];
  const ago = (some: readonly SourceState[]): string => roughText(now.value - oldestMs(some));
  const shown = (state: string, text: string): VNode => (
    <span class={`connection connection-${state}`}>{text}</span>
  );
  if (old.length > 0) return shown('lost', `Not updated for ${ago(old)}`);
  if (main.some(({ trouble }) => trouble !== null)) return shown('lost', 'No answer');
  if (main.length === 0) return null;
  if (oldestMs(main) === Infinity) return shown('connecting', 'Connecting');
  return shown('live', stream === undefined ? `Updated ${ago(main)} ago` : 'Live');
}

/** Above every screen, for the parts that show an old answer. */
export function OldData(): VNode {
  const byDoubt = new Map<string, SourceState[]>();
  for (const one of sources.value.values()) {
    const doubt = doubtOf(one, now.value);
    if (doubt !== null) byDoubt.set(doubt, [...(byDoubt.get(doubt) ?? []), one]);
  }
  return (
    <div role="status">
      {[...byDoubt].map(([doubt, some]) => (
        <p key={doubt} class="callout tone-failed old-data">
          <strong>
            You see {listText([...new Set(some.map(({ name }) => name))])} as of{' '}
            <Time at={oldestMs(some)} seconds />.
          </strong>{' '}
          {capitalized(doubt)}. The page keeps trying.
        </p>
      ))}
    </div>
  );
}
