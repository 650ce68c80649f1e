/** Applies what an earlier release's workflow knew, and the control store lacks (OPS-24). */
import { condition } from '@temporalio/workflow';

import { applyRequest, type PendingRequest } from '../shared/requests.ts';
import type { FleetCluster } from './clusters.ts';
import { isHeld } from './parts/controls.ts';
import { approveWaves } from './parts/waves.ts';
import { accept, fleetRequests, type FleetLog } from './requests.ts';
import type { FleetRequests, FleetState } from './state.ts';

/** Call it once the store's decisions are taken, because these are newer. */
export function repeatRequests(state: FleetState, log: FleetLog): void {
  const { requests = [], holds = [], approvedWaves = 0 } = state.request.handedOver ?? {};
  approveWaves(state, approvedWaves);
  if (!isHeld(state))
    for (const hold of holds) accept(state, log, hold as PendingRequest<FleetRequests>);
  const haveReported = (): boolean =>
    state.opening.is === 'adopted' && state.clusters.every((one) => one.absent || one.report);
  for (const { isLogged, ...one } of requests) {
    const request = one as PendingRequest<FleetRequests>;
    const repeat = (): void =>
      isLogged ? applyRequest(state, fleetRequests, request) : accept(state, log, request);
    if (request.name === 'complete') void condition(haveReported).then(repeat);
    else repeat();
  }
}

/** A resume would start a cluster again that has ended as a failure, and an upgrade does not. */
export function restoreFailure({ request }: FleetState, member: FleetCluster): void {
  const [, reason] =
    Object.entries(request.handedOver?.failed ?? {}).find(([name]) => name === member.cluster) ??
    [];
  if (reason !== undefined) Object.assign(member, { retry: false, counts: true, reason });
}
