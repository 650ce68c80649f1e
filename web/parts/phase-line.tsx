/** The steps of a migration in their order, and until where it can be rolled back. */
import { durationText } from '../../core/text/amount-text.ts';
import type { Schemas } from '../api.ts';

type Step = Schemas['MigrationSummary']['steps'][number];

const classes = { done: 'done', current: 'now', interrupted: '', pending: '' } as const;

export function PhaseLine({ steps }: { readonly steps: readonly Step[] }) {
  return (
    <ol class="phases" aria-label="Steps">
      {steps.map((step, i) => (
        <li key={i} class={classes[step.state]} aria-current={step.state === 'current' && 'step'}>
          <span>
            {step.text}
            {step.state === 'done' && <span class="hidden"> (done)</span>}
          </span>{' '}
          <small>{noteOf(step)}</small>
          {steps[i + 1]?.phase === 'finalize' && (
            <small class="border">Rollback is possible until here</small>
          )}
        </li>
      ))}
    </ol>
  );
}

function noteOf({ state, startedMs, endedMs, outcome }: Step): string {
  if (state === 'interrupted') return 'interrupted';
  if (state !== 'done' || startedMs === null || endedMs === null) return '';
  const time = endedMs - startedMs < 1_000 ? 'under 1 s' : durationText(endedMs - startedMs);
  return outcome === 'done' ? time : `${time}, result: ${outcome ?? 'none'}`;
}
