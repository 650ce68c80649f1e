import type { Refusal } from '../api.ts';

/** What the server says instead of an answer. */
export function Refused({ refusal }: { readonly refusal: Refusal }) {
  const fields = refusal.problem?.errors ?? [];
  const unsaid = fields.filter(({ detail }) => !refusal.message.includes(detail));
  return (
    <div
      class={`callout tone-${refusal.problem?.code === 'hold.kept' ? 'held' : 'failed'}`}
      role="alert"
    >
      <p>{refusal.message}</p>
      {unsaid.map(({ pointer, detail }) => (
        <p key={pointer}>
          <code>{pointer}</code> {detail}
        </p>
      ))}
      <p class="soft">What to do: {refusal.remedy}</p>
    </div>
  );
}
