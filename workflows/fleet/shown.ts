/** Publishes a fleet's state in its status, its notifications and Temporal's lists. */
import { condition } from '@temporalio/workflow';

import { fleetWorkflowId } from '../../core/ids.ts';
import { waitRuleOf } from '../../core/view/waits.ts';
import { keepShown } from '../shared/attributes.ts';
import { untilStored } from '../shared/audit-log.ts';
import { noticeIds } from '../shared/notices.ts';
import { ofRun, storeCalls } from '../shared/store-calls.ts';
import { attentionOf, notifyOfWait } from './attention.ts';
import { fleetLine } from './audit-lines.ts';
import { noteWave } from './parts/waves.ts';
import type { FleetLog } from './requests.ts';
import { clustersAt, shownWave, waveNumber, wavesOf, type FleetState } from './state.ts';
import { stageOf, waitingOf } from './status.ts';

/**
 * Shows that the pinned configuration is missing. The main loop cannot do so, because it is blocked
 * while it waits for that configuration.
 */
export async function showMissing(state: FleetState, log: FleetLog): Promise<never> {
  for (;;) {
    await condition(() => state.log.missing !== undefined);
    show(state, log, Date.now());
    await condition(() => state.log.missing === undefined);
  }
}

function isFinalizeOrdered(state: FleetState): boolean {
  return clustersAt(state, 'soaked').every(({ report }) => report?.stage === 'finalizing');
}

/**
 * Whether a finalize must be requested again, although no cluster reports a refusal any more. A
 * refusal withdraws the request, and a cluster forgets its refusal when a member is skipped.
 */
function isRefusalOver(state: FleetState): boolean {
  const { waiting, clusters } = state;
  const { wasFinalizeRefused } = state.asked;
  if (!wasFinalizeRefused || waiting?.kind !== 'finalize') return false;
  return !clusters.some(({ hasRefused }) => hasRefused) && !isFinalizeOrdered(state);
}

/** Updates the wait that the status shows, and sends one notification for each wait. */
export function show(state: FleetState, log: FleetLog, nowMs: number): void {
  noteWave(state, 'reached', shownWave(state));
  const waiting = waitingOf(state, nowMs);
  const isNew = waiting !== null && waiting.kind !== state.waiting?.kind;
  state.waiting = waiting;
  const asksAgain = isRefusalOver(state);
  if (asksAgain || clustersAt(state, 'under-way', 'between-steps', 'failed').length > 0) {
    Object.assign(state.asked, { toFinalize: false, wasFinalizeRefused: false });
  }
  if (state.clusters.some(({ hasRefused }) => hasRefused)) state.asked.wasFinalizeRefused = true;
  if (waiting === null || !(isNew || asksAgain)) return;
  const { kind, reason } = waiting;
  if (kind === 'wave-approval') {
    // Another wait, such as that for the store, may have interrupted a wait that was notified.
    if (state.waves.asked === waveNumber(state)) return;
    noteWave(state, 'asked', waveNumber(state));
  }
  if (kind === 'finalize') {
    // A pause or a refused finalize interrupts this wait. A cluster notifies of its own refusal.
    if (state.asked.toFinalize || isFinalizeOrdered(state)) return;
    state.asked.toFinalize = true;
  }
  if (waitRuleOf(kind).person === 'at-once') notifyOfWait(state, waiting);
  if (kind === 'budget') log.add(fleetLine(state, { action: 'budget-spent', reason }));
}

export function showFleet(state: FleetState): () => boolean {
  const values = () => ({
    QuorumshiftState: listedState(state),
    QuorumshiftWave: wavesOf(state)[shownWave(state)]?.name ?? 'done',
  });
  const { searchAttributes = [] } = state.request;
  return keepShown(searchAttributes, { values, isOver: () => state.outcome !== null });
}

/**
 * The fleet's state in Temporal's lists. A cluster may fail while others continue, and a list must
 * not show such a fleet as "in progress".
 */
function listedState(state: FleetState): string {
  const { waiting, outcome, clusters } = state;
  const isCalm = outcome === null && waitRuleOf(waiting?.kind).person === 'never';
  if (isCalm && clusters.some((one) => attentionOf(state, one) !== undefined)) return 'attention';
  return waiting === null ? stageOf(state) : `waiting-${waiting.kind}`;
}

/** Sends notifications through the store, one at a time, until the workflow ends. */
export async function sendNotices(state: FleetState): Promise<never> {
  const subject = fleetWorkflowId(state.request.fleet);
  const nextId = noticeIds('fleet');
  for (;;) {
    await condition(() => state.notices.length > 0);
    const [first, ...later] = state.notices;
    if (first === undefined) continue;
    const notice = { ...first, id: first.id ?? nextId(first.kind) };
    state.notices = [notice, ...later];
    const whole = ofRun({ ...notice, subject }, { isEnd: notice.kind === 'ended' });
    await untilStored(state, () => storeCalls().notify(whole));
    state.notices = state.notices.slice(1);
  }
}
