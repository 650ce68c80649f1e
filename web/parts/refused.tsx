import type { Refusal } from '../api.ts';

/** What the server says instead of an answer. */
export function Refused({ refusal }: { readonly refusal: Refusal }) {
  return (
    <div
      class={`callout tone-${refusal.problem?.code === 'hold.kept' ? 'held' : 'failed'}`}
      role="alert"
    >
      <p>{refusal.message}</p>
      <p class="soft">What to do: {refusal.remedy}</p>
    </div>
  );
}
