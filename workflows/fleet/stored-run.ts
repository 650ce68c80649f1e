/**
 * What a fleet's rollout keeps in the control store, and what it takes over from an interrupted
 * workflow with its id (OPS-16).
 */
import { workflowInfo } from '@temporalio/workflow';

import type { KeptHold } from '../../core/migration/holds.ts';
import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import type { KeptFleet } from '../../schemas/kept-run.ts';
import { untilStored } from '../shared/audit-log.ts';
import { noteRead, wasRequested } from '../shared/stored-run.ts';
import { restoreSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import type { FleetCluster } from './clusters.ts';
import {
  restoreTerms,
  beginLifting,
  restoreFleetHolds,
  restoreRollback,
  throttleTo,
} from './parts/controls.ts';
import { addSkips } from './parts/queue.ts';
import { addEffect, noteSeen } from './parts/tally.ts';
import { approveWaves } from './parts/waves.ts';
import type { FleetState } from './state.ts';

export function storedFleet(state: FleetState): { id: string; run: KeptFleet } {
  const { request, signed, clusters, opening, stored, tally, waves } = state;
  const { bytesPerSecond, isLimitRemoved, rollback, liftsAll, resumedMs = 0 } = state.controls;
  const site = addOverrides(state.controls);
  const named = (isMeant: (one: FleetCluster) => unknown): string[] =>
    clusters.filter(isMeant).map(({ cluster }) => cluster);
  const rollingBack = named((one) => one.rollingBack);
  const areFound =
    opening.is === 'fresh' || (opening.is === 'adopted' && opening.lostFrom === null);
  const { finalizing = [], retried: unfound = [] } = areFound ? {} : stored;
  const retried = [...new Set([...unfound, ...named((one) => one.isRetried)])];
  const run: KeptFleet = {
    kind: 'fleet',
    ...(signed && { signed }),
    site: { ...site, allow: site.allow.filter(isStanding) },
    bytesPerSecond,
    isLimitRemoved,
    rollback,
    skipped: state.queue.skip,
    begunWaves: Math.max(waves.announced, stored.begunWaves),
    rollingBack: rollingBack.length > 0 ? rollingBack : stored.rollingBack,
    approvedWaves: waves.approved,
    finalizing: [...new Set([...finalizing, ...named((one) => one.finalize)])],
    retried,
    ...((state.controls.isLifting || retried.length > 0) && {
      resume: { liftsAll, atMs: resumedMs },
    }),
    ...(!tally.lacksDowntimes && { downtimeMs: tally.effect.downtimeMs ?? null }),
    hasSoaked: tally.hasSoaked,
  };
  return { id: request.rolloutId, run };
}

/** This workflow's own requests are newer than the stored ones, and take precedence. */
export async function readStored(
  state: FleetState,
  takeKept: (hold: KeptHold) => void,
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
  if (past !== null && !hasDowntimes) noteSeen(state, 'lacksDowntimes');
  if (stored?.kind === 'fleet' && past?.endedMs == null) takeDecisions(state, stored);
  if (hold !== null) restoreFleetHolds(state, hold, past?.holds ?? [hold]);
  for (const kept of keptHolds) takeKept(kept);
}

function takeDecisions(state: FleetState, stored: KeptFleet): void {
  const { bytesPerSecond, isLimitRemoved, begunWaves, approvedWaves = 0, resume } = stored;
  restoreTerms(state, stored.site);
  restoreSigned(state, stored.signed);
  if (!wasRequested(state, 'throttle')) throttleTo(state, bytesPerSecond, isLimitRemoved);
  if (stored.rollback !== null) restoreRollback(state, stored.rollback);
  addSkips(state, stored.skipped);
  approveWaves(state, Math.max(begunWaves, approvedWaves));
  const { rollingBack, finalizing = [], retried = [], downtimeMs } = stored;
  state.stored = { begunWaves, rollingBack, finalizing, retried };
  if (stored.hasSoaked === true) noteSeen(state, 'hasSoaked');
  if (downtimeMs != null) addEffect(state, { downtimeMs });
  if (resume === undefined) return;
  beginLifting(state, resume);
  state.storing.wasHeld = true;
}
