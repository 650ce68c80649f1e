/** The steps of a migration in their order, and until where it can be rolled back. */
import {
  firstPhase,
  phases,
  stepsFrom,
  type MigrationMode,
  type Phase,
} from '../../core/phases.ts';

interface LineState {
  readonly mode: MigrationMode;
  readonly phase: Phase | null;
  readonly isOver: boolean;
}

/** What is done after the last step from which it goes back. */
const last: Phase = 'finalize';

export function PhaseLine({ mode, phase, isOver }: LineState) {
  const forward = stepsFrom(firstPhase[mode], mode);
  // A soak is compared now and then: that is no step of its own.
  const at = phase === 'soak-validate' ? 'soak' : phase;
  const isForward = at === null || at === 'ended' || forward.includes(at);
  const steps = isForward ? forward : stepsFrom(at, mode);
  const place = at === null ? -1 : at === 'ended' ? steps.length : steps.indexOf(at);
  return (
    <>
      {!isForward && <p>It is rolling back. These steps remain:</p>}
      <ol class="phases" aria-label="Steps">
        {steps.map((step, i) => (
          <li
            key={step}
            class={i < place ? 'done' : i === place && !isOver ? 'now' : ''}
            aria-current={i === place && !isOver && 'step'}
          >
            <span>
              {phases[step].says}
              {i < place && <span class="hidden"> (done)</span>}
            </span>
            {isForward && steps[i + 1] === last && (
              <small class="border">Rollback is possible until here</small>
            )}
          </li>
        ))}
      </ol>
    </>
  );
}
