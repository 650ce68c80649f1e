/**
 * Creates a fleet's initial state, installs its handlers, and starts writing to the audit log and
 * the control store.
 */
import type { FleetCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { MigrateFleetRequest } from '../messages.ts';
import { AuditLog } from '../shared/audit-log.ts';
import { isCheckpoint, keepMarked } from '../shared/checkpoint.ts';
import { Outbox } from '../shared/outbox.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { keepStored, wasStored } from '../shared/stored-run.ts';
import { checkpointOf, stateFrom, storedFleet, type Found } from './checkpoint.ts';
import { takeDecisions } from './decisions.ts';
import { applyLogged, serveFleet, type FleetLog, type FleetRun } from './requests.ts';
import { ClusterRollouts } from './rollouts.ts';
import { signalInBatches } from './signal-batches.ts';
import { FleetState } from './state.ts';

export function begin(
  argument: MigrateFleetRequest | FleetCheckpoint,
  found: Found | undefined,
): { run: FleetRun; isStored: () => boolean } {
  const state = isCheckpoint(argument)
    ? stateFrom(argument, found, Date.now())
    : new FleetState(argument, Date.now());
  takeSigned(state, argument);
  takeDecisions(state, argument.decisions);
  const log: FleetLog = new AuditLog(
    state,
    (asked) => applyLogged(state, asked),
    () => wasStored(state) || state.outcome !== null,
  );
  const isStored = keepStored(state, () => storedFleet(state));
  const run = { state, log, rollouts: new ClusterRollouts(state, new Outbox(signalInBatches())) };
  // Reports may have come with the start.
  serveFleet(run, isStored);
  keepMarked(argument, () => checkpointOf(state));
  return { run, isStored };
}
