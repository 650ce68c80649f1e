/**
 * Makes a fleet's state from its request, or from the state that an earlier run has handed over,
 * and installs its handlers. Histories depend on the order of these calls.
 */
import { CancellationScope } from '@temporalio/workflow';

import type { MigrateFleetRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { applyRequest } from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { beginReading, keepStored, wasStored } from '../shared/stored-run.ts';
import { presentFleetState, type HandedOver } from './earlier-state.ts';
import { cancelFleet, fleetRequests, serveFleet, type FleetLog } from './requests.ts';
import { chooseReportRules, rules } from './rules.ts';
import { FleetState, unpackFleet } from './state.ts';
import { storedFleet } from './stored-run.ts';

export function begin(request: MigrateFleetRequest | { readonly state: HandedOver }): {
  state: FleetState;
  log: FleetLog;
  isStored: () => boolean;
} {
  const nowMs = Date.now();
  const state =
    'state' in request
      ? unpackFleet(presentFleetState(request.state), nowMs, rules.handsReportsOver())
      : new FleetState(request, nowMs);
  if ('fleet' in request) takeSigned(state, request);
  if ('fleet' in request) beginReading(state);
  if ('fleet' in request && rules.rescuesByDefault()) state.rescues = true;
  const log: FleetLog = new AuditLog(
    state,
    (asked) => applyRequest(state, fleetRequests, asked),
    () => wasStored(state) || state.outcome !== null,
  );
  const isStored = keepStored(state, () => storedFleet(state));
  // Reports may have come with the start.
  chooseReportRules(state);
  serveFleet(state, log, isStored);
  CancellationScope.current().cancelRequested.catch(() => cancelFleet(state, log));
  return { state, log, isStored };
}
