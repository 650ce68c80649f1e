import type { ProgressView } from '../../core/view/progress-view.ts';
import type { RunProgress } from '../../core/view/run-progress.ts';

/** Of the running copy or comparison: how far it is, how fast, and how long it will take. */
export function Progress({ progress }: { readonly progress: ProgressView | null }) {
  if (progress === null) return null;
  const { percent, text } = progress;
  return (
    <p class="progress">
      {percent !== null && <progress max="100" value={percent} aria-label="Progress" />}
      <small>{text}</small>
    </p>
  );
}

/** Of a whole run. The text beside it says the same. */
export function Bar({ parts }: Pick<RunProgress, 'parts'>) {
  return (
    <span class="bar" aria-hidden="true">
      {parts.map(({ tone, count }, i) => (
        <span key={i} class={`tone-${tone}`} style={{ flexGrow: count }} />
      ))}
    </span>
  );
}
