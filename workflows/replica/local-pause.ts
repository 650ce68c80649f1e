/**
 * A migration waits while an operator has paused it on its machine (OPS-19). The machine enforces
 * that. The workflow only learns of it from an answer or a refusal, and asks until it is lifted.
 */
import { ActivityFailure, ApplicationFailure } from '@temporalio/workflow';

import {
  liftText,
  localPauseText,
  pausedLocally,
  type LocalPause,
} from '../../core/migration/machine-notes.ts';
import { waitFor } from '../shared/actions.ts';
import type { ReplicaAction } from './action.ts';
import { noteLocalPause } from './parts/controls.ts';
import type { ReplicaState } from './state.ts';
import { askAgainMs } from './stop-rules.ts';

/** @returns whether the machine has refused the call because of a local pause */
export function noteRefusedStep(state: ReplicaState, error: unknown): boolean {
  const cause = error instanceof ActivityFailure ? error.cause : error;
  const isRefusal = cause instanceof ApplicationFailure && cause.type === pausedLocally;
  if (!isRefusal) return false;
  const [{ by, reason, command }] = cause.details as [LocalPause];
  noteLocalPause(state, { localPause: { by, reason, command } });
  return true;
}

export function whilePausedLocally(
  { controls }: ReplicaState,
  nowMs: number,
): ReplicaAction | null {
  const { localPause } = controls;
  if (localPause === undefined) return null;
  const { pause, sinceMs, readMs } = localPause;
  const againMs = askAgainMs(readMs, sinceMs);
  const waiting = {
    kind: 'paused',
    code: pausedLocally,
    reason: localPauseText(pause),
    remedy: liftText(pause),
  } as const;
  return nowMs >= againMs ? { do: 'read-local-pause' } : waitFor(waiting, againMs);
}
