import { bytesText } from '../../core/text/amount-text.ts';
import type { RunView } from '../../core/view/run-view.ts';
import { Facts } from './facts.tsx';

/** From where to where a run migrates, and under which policy. */
export function Aim({ summary }: { readonly summary: RunView }) {
  const { from, to, policy, bytesPerSecond } = summary;
  return (
    <Facts
      facts={{
        From: from && <code>{from}</code>,
        To: to === null ? 'the same storage, with a new program' : <code>{to}</code>,
        Policy: policy.map(({ name, value }) => `${name} ${value}`).join(', '),
        Throttle: bytesPerSecond === null ? null : `${bytesText(bytesPerSecond)}/s`,
      }}
    />
  );
}
