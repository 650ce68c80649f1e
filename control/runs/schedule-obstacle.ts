/** Finds what the control store has against a schedule's next run (OPS-13, OPS-21). */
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
    // The rollout reports a pinned configuration that is missing.
    if (hasCode(error, 'snapshot.unknown')) return [];
    throw error;
  });
  const nowMs = await store.freezes.now();
  const freeze = standingAt(freezes, nowMs).find(({ positions }) => positions === undefined);
  return freeze === undefined ? heldRollout(store, fleetWorkflowId(fleet)) : { freeze };
}

/** A rollout with another id would know nothing of these holds. */
async function heldRollout(store: ControlStore, subject: string): Promise<ScheduleObstacle | null> {
  const { past } = await recallRun(store, { subject });
  if (past === null || past.endedMs !== null || past.isAbandoned) return null;
  const rolloutId = past.id;
  const { decisions } = await recallRun(store, { subject, id: rolloutId, withDetails: true });
  const hold = firstHold(decisions, subject);
  return hold === undefined ? null : { rolloutId, subject: hold.subject, hold };
}
