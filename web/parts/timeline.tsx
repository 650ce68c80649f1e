/** The steps of a migration with their durations, and until where it can be rolled back. */
import { durationText } from '../../core/text/amount-text.ts';
import type { Tone } from '../../core/view/headlines.ts';
import type { StepView } from '../../core/view/replica-steps.ts';
import type { ReplicaView } from '../../core/view/replica-view.ts';
import { now } from '../clock.ts';
import { capitalized } from '../wording.ts';
import { Shape } from './mark.tsx';
import { Progress } from './progress.tsx';
import { SoakLeft, Time } from './time.tsx';

const stateTexts = { done: 'done', current: 'now', interrupted: '', pending: 'not yet' } as const;

export function Timeline({ summary }: { readonly summary: ReplicaView }) {
  const { steps, progress, soakEndsMs, headline } = summary;
  const spans = spansOf(steps, now.value);
  const tones: Record<StepView['state'], Tone> = {
    done: 'done',
    current: soakEndsMs === null ? headline.tone : 'soaking',
    interrupted: 'held',
    pending: 'waits',
  };
  return (
    <ol class="timeline" aria-label="Steps">
      {steps.map((step, i) => {
        const { state, startedMs, text, outcome } = step;
        const span = spans[i] ?? null;
        return (
          <li key={i} class={state} aria-current={state === 'current' && 'step'}>
            <Shape tone={tones[state]} />
            <span class="step">
              {capitalized(text)} <span class="hidden">{stateTexts[state]}</span>
              {state === 'interrupted' && <small>interrupted</small>}
              {outcome !== null && outcome !== 'done' && <small>result: {outcome}</small>}
            </span>
            <small class="at">{startedMs !== null && <Time at={startedMs} seconds />}</small>
            <span class="track" aria-hidden="true">
              {span !== null && (
                <span
                  class={`tone-${tones[state]}`}
                  style={{ left: `${span.from}%`, width: `${span.width}%` }}
                />
              )}
            </span>
            <small class="took">{span !== null && tookText(span.ms)}</small>
            {state === 'current' && <Progress progress={progress} />}
            {state === 'current' && soakEndsMs !== null && (
              <p class="progress">
                <small>
                  <SoakLeft endsMs={soakEndsMs} />
                </small>
              </p>
            )}
            {steps[i + 1]?.phase === 'finalize' && (
              <small class="border">Rollback is possible until here</small>
            )}
          </li>
        );
      })}
    </ol>
  );
}

/**
 * Each step's duration, and its bar in percent. A soak or a wait of hours is drawn no longer than
 * the longest other step, which would otherwise be invisible.
 */
function spansOf(steps: readonly StepView[], nowMs: number) {
  const times = steps.map(({ phase, state, startedMs, endedMs }) => {
    const untilMs = endedMs ?? (state === 'current' ? nowMs : null);
    if (startedMs === null || untilMs === null) return null;
    return { isSoak: phase === 'soak', startedMs, ms: Math.max(0, untilMs - startedMs) };
  });
  const longestMs = Math.max(1, ...times.map((one) => (one === null || one.isSoak ? 0 : one.ms)));
  let [length, lastMs] = [0, Infinity];
  const drawn = times.map((one) => {
    if (one === null) return null;
    const from = length + Math.min(longestMs / 2, Math.max(0, one.startedMs - lastMs));
    const width = Math.min(longestMs, one.ms);
    [length, lastMs] = [from + width, one.startedMs + one.ms];
    return { ms: one.ms, from, width };
  });
  const percent = (part: number) => (part * 100) / Math.max(1, length);
  return drawn.map((one) => one && { ...one, from: percent(one.from), width: percent(one.width) });
}

function tookText(ms: number): string {
  return ms < 9_950 ? `${(ms / 1000).toFixed(1)} s` : durationText(ms);
}
