import type { ComponentChildren } from 'preact';

import { bytesText } from '../../core/text/amount-text.ts';
import { resultText, type RunView } from '../../core/view/run-view.ts';
import { capitalized, familyOf } from '../wording.ts';
import { Facts } from './facts.tsx';

export type GoalShown = Pick<RunView, 'from' | 'to' | 'policy' | 'bytesPerSecond' | 'effect'>;

/** From where to where a run migrates, and under which policy. */
export function Goal({
  summary,
  more = {},
}: {
  readonly summary: GoalShown;
  readonly more?: Readonly<Record<string, ComponentChildren>>;
}) {
  const { from, to, policy, bytesPerSecond } = summary;
  // A policy may have several windows.
  const valuesOf = (name: string) =>
    policy.flatMap((one) => (one.name === name ? one.value : [])).join('; ');
  return (
    <Facts
      facts={{
        From: from && <Uri text={from} />,
        To: to === null ? 'the same storage, with a new program' : <Uri text={to} />,
        ...Object.fromEntries(policy.map(({ name }) => [capitalized(name), valuesOf(name)])),
        Throttle: rateText(bytesPerSecond),
        ...(summary.effect && { Result: resultText(summary) }),
        ...more,
      }}
    />
  );
}

export function rateText(bytesPerSecond: number | null): string {
  return bytesPerSecond === null ? 'none' : `${bytesText(bytesPerSecond)}/s`;
}

/** It wraps after a slash. */
export function Uri({ text }: { readonly text: string }) {
  return <code>{text.split(/(?<=[^/:]\/)/).flatMap((part, i) => [part, <wbr key={i} />])}</code>;
}

/** `local → sqlite` */
export function Families({ from, to }: Pick<RunView, 'from' | 'to'>) {
  if (from === null || to === null) return null;
  return (
    <span class="families">
      {familyOf(from)} <span aria-hidden="true">→</span>
      <span class="hidden">to</span> {familyOf(to)}
    </span>
  );
}
