/** Finds what the control store has against a schedule's next run (OPS-13, OPS-21). */
import { fleetWorkflowId } from '../../core/ids.ts';
import { hasCode } from '../../core/errors.ts';
import { standingAt, type Freeze } from '../../core/migration/freezes.ts';
import { isInherited, type Hold } from '../../core/migration/holds.ts';
import { freezesOf } from '../freezes/freeze-coverage.ts';
import type { ControlStore } from '../store/control-store.ts';
import { recallRun } from './recall-run.ts';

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
  if (past === null || past.endedMs !== null || past.abandonedBy !== null) return null;
  const rolloutId = past.id;
  if (past.hold !== null) return { rolloutId, subject, hold: past.hold };
  const { details } = await recallRun(store, { subject, id: rolloutId, withDetails: true });
  const [held] = [...(details?.parts ?? []), ...(details?.keptParts ?? [])].flatMap((part) =>
    (part.holds ?? [])
      .filter((hold) => !isInherited(hold))
      .map((hold) => ({ rolloutId, subject: part.subject, hold })),
  );
  return held ?? null;
}
