/**
 * What a fleet's rollout keeps in the control store, and what it takes over from an earlier
 * workflow with its id (OPS-16).
 */
import { workflowInfo } from '@temporalio/workflow';

import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import type { KeptFleet } from '../../schemas/kept-run.ts';
import { untilStored } from '../shared/audit-log.ts';
import { wasRequested } from '../shared/kept-run.ts';
import { storeCalls } from '../shared/store-calls.ts';
import type { FleetState } from './state.ts';

export function keptFleet(state: FleetState): { id: string; run: KeptFleet } {
  const { request, signed, bytesPerSecond, rollback, skip, clusters } = state;
  const site = addOverrides(state);
  const rollingBack = clusters.filter((one) => one.rollingBack).map(({ cluster }) => cluster);
  const run: KeptFleet = {
    kind: 'fleet',
    ...(signed && { signed }),
    site: { ...site, allow: site.allow.filter(isStanding) },
    bytesPerSecond,
    isLimitRemoved: state.isLimitRemoved === true,
    rollback,
    skipped: skip,
    begunWaves: Math.max(state.announcedWaves, state.earlier?.begunWaves ?? 0),
    rollingBack: rollingBack.length > 0 ? rollingBack : (state.earlier?.rollingBack ?? []),
  };
  return { id: request.rolloutId, run };
}

/** This workflow's own requests are newer than the stored ones, and take precedence. */
export async function recall(state: FleetState): Promise<void> {
  const { keeping, request } = state;
  if (keeping?.stage !== 'recalling') return;
  const name = { subject: workflowInfo().workflowId, id: request.rolloutId };
  const { past, kept, version } = await untilStored(state, () => storeCalls().recallRun(name));
  Object.assign(keeping, { stage: 'recalled', version });
  if (kept?.kind === 'fleet' && past?.endedMs == null) takeDecisions(state, kept);
  const hold = past?.hold ?? null;
  if (hold === null) return;
  keeping.wasHeld = true;
  if (hold.kind === 'stopped') state.stopped ??= { by: hold.by, reason: hold.reason };
  else Object.assign(state, { paused: true, heldBy: hold });
}

function takeDecisions(state: FleetState, kept: KeptFleet): void {
  const { bytesPerSecond, isLimitRemoved, begunWaves, rollingBack } = kept;
  state.site = addOverrides(state, kept.site.allow);
  if (state.signed !== undefined) state.signed = { ...kept.signed, ...state.signed };
  if (!wasRequested(state, 'throttle')) Object.assign(state, { bytesPerSecond, isLimitRemoved });
  state.rollback = kept.rollback;
  state.skip = kept.skipped;
  state.approvedWaves = Math.max(state.approvedWaves, begunWaves);
  state.earlier = { begunWaves, rollingBack };
}
