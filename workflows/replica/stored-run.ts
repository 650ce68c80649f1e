/**
 * What a migration keeps in the control store, and what it takes over from an interrupted workflow
 * (OPS-16): the time of its soak, and the operators' requests that its machine's record lacks. A
 * rollout stores its own orders, and repeats them after a new check of the group.
 */
import type { BindingView } from '../../activities/messages/migration.ts';
import type { Recalled } from '../../control/runs/recall-run.ts';
import { addOverrides, isStanding } from '../../core/migration/overrides.ts';
import type { KeptMigration, KeptProgress } from '../../schemas/kept-run.ts';
import { restoreSigned } from '../shared/signed-orders.ts';
import { noteRead } from '../shared/stored-run.ts';
import { isOwned } from './ownership.ts';
import { allowOverrides, restorePauses, throttleTo } from './parts/controls.ts';
import { decide, decideFirst } from './parts/decided.ts';
import { countedSoak, restoreSoak } from './soak-time.ts';
import type { ReplicaState } from './state.ts';
import { canGoForward, canRollBack, isPresentProof, isSoaking } from './state.ts';

/** Undefined while there is nothing to store, so that most members write only in their soak. */
export function storedMigration(
  state: ReplicaState,
): { id: string; run: KeptMigration | null } | undefined {
  const { input, inputDigest, signed, view, outcome, storing } = state;
  const id = input.migrationId;
  const hasRow = storing.version > 0;
  if (outcome === 'finalized' || outcome === 'rolled-back')
    return hasRow ? { id, run: null } : undefined;
  const { record, soak, ...earlier } = state.earlier ?? {};
  const requests = { ...earlier, ...ownRequests(state) };
  const site = addOverrides(state.controls);
  const isThrottled = state.controls.bytesPerSecond !== input.policy.bytesPerSecond;
  const hasSafeguards = site.safeguards !== undefined && view !== null;
  const isEmpty =
    Object.keys(requests).length + site.allow.length === 0 && !isThrottled && !hasSafeguards;
  const counted = soak ?? countedSoak(state);
  if (isEmpty && counted === undefined && !hasRow) return undefined;
  const { generation = 0, lease = 0, step = 0 } = record ?? view ?? {};
  const run: KeptMigration = {
    kind: 'migration',
    inputDigest,
    ...(signed && { signed }),
    site: { ...site, allow: site.allow.filter(isStanding) },
    ...(isThrottled && { bytesPerSecond: state.controls.bytesPerSecond }),
    progress: {
      record: { generation, lease, step: requests.acceptance ? step : 0 },
      ...requests,
      ...(counted && { soak: counted }),
    },
  };
  return { id, run };
}

function ownRequests(state: ReplicaState): Omit<KeptProgress, 'record' | 'soak'> {
  const { soak } = state;
  const { approval, rollback, forward, complete, acceptance } = state.decided;
  const isAutomatic = rollback?.by === 'quorumshift' || state.rescue.isRescued;
  return {
    ...(approval && approval.checkedUntilMs === undefined && { approval }),
    ...(rollback && !rollback.isOrdered && !isAutomatic && { rollback }),
    ...(forward && forward.by !== 'quorumshift' && { forward }),
    ...(complete && !complete.isOrdered && { complete }),
    ...(acceptance && { acceptance }),
    ...(soak.mayBeUnhealthy && { mayBeUnhealthy: true }),
  };
}

/** Applies the store's answer. This workflow's own requests are newer, and take precedence. */
export function takeStored(state: ReplicaState, { kept, past, version }: Recalled): void {
  noteRead(state, { version });
  if (state.isAudited) restorePauses(state, past?.holds ?? []);
  if (kept?.kind !== 'migration' || kept.inputDigest !== state.inputDigest) return;
  allowOverrides(state, kept.site.allow);
  restoreSigned(state, kept.signed);
  if (kept.bytesPerSecond !== undefined) throttleTo(state, kept.bytesPerSecond, true);
  state.earlier = kept.progress;
  if (isOwned(state.machine)) continueStored(state, null);
}

/**
 * Continues the stored soak and requests, as far as the record is still the one that they were for.
 * @param found the record just before this workflow took it, if nothing has happened since
 */
export function continueStored(state: ReplicaState, found: BindingView | null): void {
  const { earlier, view } = state;
  delete state.earlier;
  if (earlier === undefined || view === null) return;
  const { record, soak, approval, rollback, forward, complete, acceptance } = earlier;
  const isSameSoak = isSoaking(state) && record.generation === view.generation;
  if (soak && isSameSoak) restoreSoak(state, soak);
  if (earlier.mayBeUnhealthy && isSameSoak) state.soak.mayBeUnhealthy = true;
  if (approval && isPresentProof(state, approval)) decideFirst(state, 'approval', approval);
  // A loss is accepted for one question, and any later step may ask another.
  if (acceptance && found?.lease === record.lease && found.step === record.step)
    decideFirst(state, 'acceptance', acceptance);
  if (
    state.decided.rollback !== null ||
    state.decided.forward !== null ||
    state.decided.complete !== null
  )
    return;
  if (rollback && canRollBack(state) && !forward) decide(state, 'rollback', rollback);
  if (forward && canGoForward(state)) decide(state, 'forward', forward);
  if (complete && isSameSoak) decide(state, 'complete', complete);
}
