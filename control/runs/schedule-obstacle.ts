/**
 * Finds a freeze or a hold in the control store that blocks a schedule's next run (OPS-13, OPS-21).
 */
import type { Hold } from '../../core/decisions/decision.ts';
import { hasCode } from '../../core/errors.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { standingAt, type Freeze } from '../../core/migration/freezes.ts';
import { freezesOf } from '../freezes/freeze-coverage.ts';
import type { ControlStore } from '../store/control-store.ts';
import { recallRun } from './recall-run.ts';
import { firstHold } from './stored-decisions.ts';

export type ScheduleObstacle =
  /** A freeze covers every cluster of the schedule. */
  | { readonly freeze: Freeze }
  /** The fleet's newest rollout has not ended, and it or its part `subject` is held. */
  | { readonly rolloutId: string; readonly subject: string; readonly hold: Hold };

export async function scheduleObstacle(
  store: ControlStore,
  { fleet, snapshot }: { readonly fleet: string; readonly snapshot: string },
): Promise<ScheduleObstacle | null> {
  const freezes = await freezesOf(store, { snapshot }).catch((error: unknown) => {
    // If the pinned configuration is missing, the rollout itself reports the error.
    if (hasCode(error, 'snapshot.unknown')) return [];
    throw error;
  });
  const nowMs = await store.freezes.now();
  const freeze = standingAt(freezes, nowMs).find(({ positions }) => positions === undefined);
  return freeze === undefined ? heldRollout(store, fleetWorkflowId(fleet)) : { freeze };
}

/**
 * Finds a hold on the fleet's open rollout. A new rollout would have another id, and so would
 * ignore that hold.
 */
async function heldRollout(store: ControlStore, subject: string): Promise<ScheduleObstacle | null> {
  const { past } = await recallRun(store, { subject });
  if (past === null || past.endedMs !== null || past.isAbandoned) return null;
  const rolloutId = past.id;
  const { decisions } = await recallRun(store, { subject, id: rolloutId, withDetails: true });
  const hold = firstHold(decisions, subject);
  return hold === undefined ? null : { rolloutId, subject: hold.subject, hold };
}
