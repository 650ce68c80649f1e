/** Makes a fleet's state, unless it continues as new, and installs its handlers. */
import { CancellationScope } from '@temporalio/workflow';

import type { MigrateFleetRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { applyRequest } from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { keepStored, wasStored } from '../shared/stored-run.ts';
import { cancelFleet, fleetRequests, serveFleet, type FleetLog } from './requests.ts';
import { FleetState, type PackedFleet, unpackFleet } from './state.ts';
import { storedFleet } from './stored-run.ts';

export function begin(request: MigrateFleetRequest | { readonly state: PackedFleet }): {
  state: FleetState;
  log: FleetLog;
  isStored: () => boolean;
} {
  const nowMs = Date.now();
  const state =
    'state' in request ? unpackFleet(request.state, nowMs) : new FleetState(request, nowMs);
  if ('fleet' in request) takeSigned(state, request);
  const log: FleetLog = new AuditLog(
    state,
    (asked) => applyRequest(state, fleetRequests, asked),
    () => wasStored(state) || state.outcome !== null,
  );
  const isStored = keepStored(state, () => storedFleet(state));
  // Reports may have come with the start.
  serveFleet(state, log, isStored);
  CancellationScope.current().cancelRequested.catch(() => cancelFleet(state, log));
  return { state, log, isStored };
}
