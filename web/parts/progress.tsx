import type { Schemas } from '../api.ts';

/** Of the running copy or comparison: how far it is, how fast, and how long it will take. */
export function Progress({ progress }: { readonly progress: Schemas['ProgressSummary'] | null }) {
  if (progress === null) return null;
  const { percent, text } = progress;
  return (
    <p class="progress">
      {percent !== null && <progress max="100" value={percent} aria-label="Progress" />}
      {text}
    </p>
  );
}
