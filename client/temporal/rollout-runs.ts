/** What runs of clusters and fleets have in common. */
import type { WorkflowExecutionDescription } from '@temporalio/client';

import { fail } from '../../core/errors.ts';
import type { Interruption } from '../../core/view/interruption.ts';
import { runState, type RunState, type Subject } from './workflow-calls.ts';

/**
 * How a run relates to the rollout that is being started: it is the same rollout, open or closed,
 * or a closed run of another rollout.
 * @throws `rollout.conflict` when its id was used with other content; `rollout.illegal-action` when
 *   another one is open
 */
export function rolloutStanding(
  run: WorkflowExecutionDescription,
  meant: Subject & {
    readonly rolloutId: string;
    /** The digest of the rollout's input, which the run's memo stores under this name. */
    readonly digest: { readonly name: string; readonly value: string };
    /** The control store has this input for the id, so a closed run with another does not count. */
    readonly isStored?: boolean;
  },
): 'open' | 'closed' | 'another' {
  const { rolloutId, digest, text } = meant;
  const isOpen = runState(run.status.name) === 'running';
  const present = run.memo?.['rolloutId'];
  if (present === rolloutId && run.memo?.[digest.name] !== digest.value) {
    // A workflow that was refused its id has failed.
    if (!isOpen && (meant.isStored === true || run.status.name === 'FAILED')) return 'another';
    const actual = 'it was started with a different inventory or policy';
    throw fail('rollout.conflict', { rollout: rolloutId, actual });
  }
  if (present === rolloutId) return isOpen ? 'open' : 'closed';
  if (!isOpen) return 'another';
  throw fail('rollout.illegal-action', {
    action: `start ${rolloutId} of`,
    subject: text,
    required: 'no other rollout may be running',
    actual: `${String(present)} does`,
  });
}

/** Builds the error for a request that found no open run. */
export function notRunningError(action: string, { text }: Subject, report: Ended): Error {
  const { run, outcome } = report;
  const required = 'its rollout must be running';
  return fail('rollout.illegal-action', {
    action,
    subject: text,
    required,
    actual:
      interruptedText(report) ?? (outcome == null ? `it is ${run}` : `it has ended as ${outcome}`),
  });
}

interface Ended {
  readonly run: RunState;
  readonly outcome?: string | null;
  readonly interruption?: Interruption;
}

/** Null unless the run is interrupted. */
export function interruptedText({ run, outcome, interruption }: Ended): string | null {
  if (interruption === undefined) return null;
  return `it is ${outcome ?? (run === 'other' ? 'lost' : run)}, so first run "${interruption.next}"`;
}
