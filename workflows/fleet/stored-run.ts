/**
 * What a fleet's rollout keeps in the control store, and what it takes over from an interrupted
 * workflow with its id (OPS-16).
 */
import { workflowInfo } from '@temporalio/workflow';

import { totalEffect } from '../../core/migration/compaction.ts';
import type { KeptHold } from '../../core/migration/holds.ts';
import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import type { KeptFleet } from '../../schemas/kept-run.ts';
import { untilStored } from '../shared/audit-log.ts';
import { restoreHolds } from '../shared/holds.ts';
import { noteRead, wasRequested } from '../shared/stored-run.ts';
import { restoreSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { FleetCluster } from './clusters.ts';
import type { FleetState } from './state.ts';

export function storedFleet(state: FleetState): { id: string; run: KeptFleet } {
  const { request, signed, bytesPerSecond, rollback, skip, clusters } = state;
  const site = addOverrides(state);
  const { opening, stored, resumedMs: atMs = 0, liftsAll = false } = state;
  const named = (isMeant: (one: FleetCluster) => unknown): string[] =>
    clusters.filter(isMeant).map(({ cluster }) => cluster);
  const rollingBack = named((one) => one.rollingBack);
  const areFound =
    opening.is === 'fresh' || (opening.is === 'adopted' && opening.lostFrom === null);
  const { finalizing = [], retried = [] } = (!areFound && stored) || {};
  const run: KeptFleet = {
    kind: 'fleet',
    ...(signed && { signed }),
    site: { ...site, allow: site.allow.filter(isStanding) },
    bytesPerSecond,
    isLimitRemoved: state.isLimitRemoved === true,
    rollback,
    skipped: skip,
    begunWaves: Math.max(state.announcedWaves, state.stored?.begunWaves ?? 0),
    rollingBack: rollingBack.length > 0 ? rollingBack : (stored?.rollingBack ?? []),
    approvedWaves: state.approvedWaves,
    finalizing: [...new Set([...finalizing, ...named((one) => one.finalize)])],
    retried: [...new Set([...retried, ...named((one) => one.isRetried)])],
    ...((state.isLifting || retried.length + named((one) => one.isRetried).length > 0) && {
      resume: { liftsAll, atMs },
    }),
    ...(!state.lacksDowntimes && { downtimeMs: state.effect?.downtimeMs ?? null }),
    hasSoaked: state.hasSoaked === true,
  };
  return { id: request.rolloutId, run };
}

/** This workflow's own requests are newer than the stored ones, and take precedence. */
export async function readStored(
  state: FleetState,
  takeKept: (hold: KeptHold) => void = () => {},
): Promise<void> {
  const { storing, request } = state;
  if (storing.stage !== 'reading') return;
  const name = { subject: workflowInfo().workflowId, id: request.rolloutId };
  const {
    past,
    kept: stored,
    version,
    keptHolds = [],
  } = await untilStored(state, () => storeCalls().recallRun(name));
  const hold = past?.hold ?? null;
  noteRead(state, { version, wasHeld: hold !== null, firstStartedMs: past?.firstStartedMs });
  const hasDowntimes = stored?.kind === 'fleet' && stored.downtimeMs !== undefined;
  if (past !== null && !hasDowntimes) state.lacksDowntimes = true;
  if (stored?.kind === 'fleet' && past?.endedMs == null) takeDecisions(state, stored);
  if (hold !== null) restoreHolds(state, past?.holds ?? [hold]);
  if (hold?.kind === 'stopped') state.stopped ??= { by: hold.by, reason: hold.reason };
  else if (hold !== null) Object.assign(state, { paused: true, heldBy: hold });
  for (const kept of keptHolds) takeKept(kept);
}

function takeDecisions(state: FleetState, stored: KeptFleet): void {
  const { bytesPerSecond, isLimitRemoved, begunWaves, approvedWaves = 0, resume } = stored;
  state.site = addOverrides(state, stored.site.allow);
  restoreSigned(state, stored.signed);
  if (!wasRequested(state, 'throttle')) Object.assign(state, { bytesPerSecond, isLimitRemoved });
  state.rollback = stored.rollback;
  if (stored.rollback !== null) state.rollbackMs ??= 0;
  state.skip = stored.skipped;
  state.approvedWaves = Math.max(state.approvedWaves, begunWaves, approvedWaves);
  const { rollingBack, finalizing = [], retried = [], downtimeMs } = stored;
  state.stored = { begunWaves, rollingBack, finalizing, retried };
  state.hasSoaked ||= stored.hasSoaked === true;
  if (downtimeMs != null) Object.assign(state, totalEffect([state, { effect: { downtimeMs } }]));
  if (resume === undefined) return;
  Object.assign(state, { isLifting: true, liftsAll: resume.liftsAll, resumedMs: resume.atMs });
  state.storing.wasHeld = true;
}
