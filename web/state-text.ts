/** The states that the API names, in words and shapes. */
import type { Shape } from './parts/mark.tsx';

export interface Shown {
  readonly shape: Shape;
  readonly text: string;
}

const waits: Readonly<Record<string, Shown>> = {
  approval: { shape: 'asks', text: 'Needs approval' },
  'wave-approval': { shape: 'asks', text: 'Next wave needs approval' },
  finalize: { shape: 'asks', text: 'Finalize or roll back' },
  failed: { shape: 'failed', text: 'Failed' },
  held: { shape: 'failed', text: 'Its files are held open' },
  budget: { shape: 'failed', text: 'Failure budget exceeded' },
  stopped: { shape: 'held', text: 'Stopped' },
  paused: { shape: 'held', text: 'Paused' },
  cancelled: { shape: 'held', text: 'Cancelled' },
  'host-unreachable': { shape: 'failed', text: 'Does not answer' },
  lease: { shape: 'waits', text: 'Waiting for its group' },
  soak: { shape: 'soaking', text: 'Soaking' },
  health: { shape: 'waits', text: 'Waiting for a healthy group' },
  window: { shape: 'waits', text: 'Waiting for its window' },
  slot: { shape: 'waits', text: 'Waiting for a slot' },
  member: { shape: 'waits', text: 'Waiting for a member' },
  /** A member whose group is being checked. */
  rollout: { shape: 'waits', text: 'Waiting for its rollout' },
};

const stages: Readonly<Record<string, Shown>> = {
  preflight: { shape: 'waits', text: 'Checking' },
  running: { shape: 'moving', text: 'In progress' },
  moving: { shape: 'moving', text: 'In progress' },
  soaking: { shape: 'soaking', text: 'Soaking' },
  finalizing: { shape: 'moving', text: 'Finalizing' },
  'rolling-back': { shape: 'back', text: 'Rolling back' },
  'budget-spent': { shape: 'failed', text: 'Failure budget exceeded' },
  stopped: { shape: 'held', text: 'Stopped' },
  failed: { shape: 'failed', text: 'Failed' },
  pending: { shape: 'waits', text: 'Not started' },
  approval: { shape: 'asks', text: 'Needs approval' },
  skipped: { shape: 'waits', text: 'Skipped' },
  done: { shape: 'done', text: 'Done' },
  ended: { shape: 'done', text: 'Ended' },
  finalized: { shape: 'done', text: 'Finalized' },
  'rolled-back': { shape: 'back', text: 'Rolled back' },
  partly: { shape: 'held', text: 'Partly migrated' },
  abandoned: { shape: 'held', text: 'Abandoned' },
  superseded: { shape: 'held', text: 'Replaced by another run' },
  completed: { shape: 'done', text: 'Ended' },
  cancelled: { shape: 'held', text: 'Cancelled' },
  terminated: { shape: 'failed', text: 'Terminated' },
};

export function waitShown(kind: string): Shown {
  return waits[kind] ?? { shape: 'waits', text: `Waiting: ${kind}` };
}

/** Of a stage, an outcome, or `waiting-<kind>`. */
export function stateShown(state: string | null): Shown {
  if (state === null) return { shape: 'moving', text: 'In progress' };
  if (state.startsWith('waiting-')) return waitShown(state.slice('waiting-'.length));
  return stages[state] ?? { shape: 'waits', text: state };
}
