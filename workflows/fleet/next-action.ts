/**
 * Decides what a fleet rollout does next: which clusters begin, continue or roll back. The first
 * rule that matches decides. Pure. The workflow carries out the action and asks again. status.ts
 * derives the reason for a wait from the same state.
 *
 * rule              applies when                         action               stage
 * ----------------  -----------------------------------  -------------------  ------------
 * nextAction        it is abandoned                      end                  ended
 * toBegin           it starts, or a cluster has ended    open, adopt, record  unchanged
 * toAdoptLost       it was interrupted                   adopt-lost           unchanged
 * toEnd             no cluster is open or will begin     end                  ended
 * toAsk             a cluster is silent                  ask                  unchanged
 * isHeld            it is paused                         wait                 unchanged
 *                   it is stopped                        wait                 stopped
 * toRollBack        a rollback was requested             roll-back            rolling-back
 * toRestart         a cluster has lost its workflow      restart              unchanged
 * toGoOn            another rollout keeps a cluster      give-up              unchanged
 * toFinalize        a wave has soaked (`per-wave`)       finalize             unchanged
 * toRetry           a failed cluster was resumed         retry                unchanged
 * toResumeDown      it has a node down, and no slot      restart              unchanged
 * toGoOn            too many clusters have failed        wait                 budget-spent
 *                   no window is open, or time is up     wait                 unchanged
 * toSkipFrozen      a freeze has held a wave for long    skip-frozen          running
 * toTakeSecondStep  a begun cluster waits for a slot     begin-second-step    running
 * toTakeFirstStep   an approved wave has a free slot     begin-wave, begin    running
 * nextAction        all have begun, and none moves       wait                 finalizing
 *
 * A frozen cluster gets no slot for its first or second step (frozen.ts).
 */
import { Slots, whoBegins, type PlannedWave } from '../../core/migration/fleet-plan.ts';
import { holdsBack } from '../../core/migration/hold-table.ts';
import type { RolloutOutcome } from '../messages.ts';
import type { ActionOf } from '../shared/actions.ts';
import { skipMs, stallTimes } from './attention.ts';
import { silenceMs, type FleetCluster } from './clusters.ts';
import { freezeFinder, freezeTimes, passedOver, skipFrozenMs, type PassedOver } from './frozen.ts';
import type { Candidate } from './parts/queue.ts';
import {
  clustersAt,
  countsOf,
  deadlineMsOf,
  hasSpentBudget,
  isHeldFor,
  isWaveApproved,
  lacksCanary,
  rollbackOf,
  waveNumber,
  wavesOf,
  type FleetState,
} from './state.ts';

/** The actions of a fleet's rollout, which actions.ts carries out. */
export interface FleetActions {
  /** Waits for a request, a report or the given time. */
  wait: { readonly untilMs?: number };
  /** Records in the store that the rollout has begun. */
  open: object;
  /** Finds clusters that an earlier run has begun, from this position on. */
  adopt: { readonly from: number };
  /** As `adopt`, for clusters whose workflows have stopped without a recorded result. */
  'adopt-lost': { readonly from: number };
  /** Writes the results of the ended clusters to the store. */
  record: object;
  'read-clusters': { readonly from: number };
  /** Reads the machines of the cluster at this position, and of some clusters before it. */
  'read-machines': { readonly position: number };
  'read-window': object;
  /** Checks whether the workflows of silent clusters are still running. */
  ask: { readonly clusters: readonly string[] };
  /** Skips clusters that another rollout has owned for too long. */
  'give-up': { readonly clusters: readonly string[] };
  /** Skips clusters that a freeze has kept from beginning for too long. */
  'skip-frozen': { readonly clusters: readonly PassedOver[] };
  /** Restarts or resumes failed clusters, each with a slot. */
  retry: { readonly clusters: readonly string[] };
  /** Restarts or resumes clusters without a slot, only to bring a stopped member back. */
  restart: { readonly clusters: readonly string[] };
  /** Gives a slot to each of these waiting clusters. */
  'begin-second-step': { readonly clusters: readonly string[] };
  'begin-wave': { readonly wave: PlannedWave; readonly number: number };
  begin: { readonly clusters: readonly Candidate[] };
  finalize: { readonly wave: string; readonly clusters: readonly string[] };
  'roll-back': { readonly clusters: readonly string[] };
}

export type FleetAction =
  | ActionOf<FleetActions>
  | { readonly do: 'end'; readonly outcome: RolloutOutcome };

/** Silent clusters in their soak are queried after this time. */
const soakingSilenceMs = 60 * 60_000;

/** The interval between checks of a cluster that another rollout owns. */
const foreignMs = 30_000;

/** A cluster that has refused to finalize gets the order again after this time. */
const refusedMs = 10 * 60_000;
/**
 * The number of candidates that are read ahead, because some are passed over while their machines
 * are busy.
 */
const lookahead = 100;

export function nextAction(state: FleetState, nowMs: number): FleetAction {
  if (state.controls.abandon !== undefined) return { do: 'end', outcome: 'abandoned' };
  return (
    toBegin(state, nowMs) ??
    toAdoptLost(state) ??
    toEnd(state, nowMs) ??
    toAsk(state, nowMs) ??
    (isHeldFor(state, rollbackOf(state) === null ? 'begin' : 'earlier-rollback')
      ? null
      : toGoOn(state, nowMs)) ?? { do: 'wait', untilMs: alarmMs(state, nowMs) }
  );
}

/**
 * This rule runs first, because the clusters that an earlier run has begun count against every
 * limit.
 */
function toBegin(state: FleetState, nowMs: number): FleetAction | null {
  if (state.endings.length > 0) return { do: 'record' };
  const { opening } = state;
  if (opening.is === 'unopened') return { do: 'open' };
  if (opening.is === 'adopting') return { do: 'adopt', from: opening.from };
  if (state.queue.total === 0 && state.queue.nextPage !== null)
    return { do: 'read-clusters', from: 0 };
  if (opening.is === 'fresh') return null;
  const isUnheard = clustersAt(state, 'under-way').some(({ report }) => report === null);
  return isUnheard && nowMs < opening.settledMs ? { do: 'wait', untilMs: opening.settledMs } : null;
}

/**
 * Finds the clusters whose workflows were lost together with the fleet's workflow. Such a cluster
 * may have a node down.
 */
function toAdoptLost({ opening }: FleetState): FleetAction | null {
  const from = opening.is === 'adopted' ? opening.lostFrom : null;
  return from === null ? null : { do: 'adopt-lost', from };
}

function toEnd(state: FleetState, nowMs: number): FleetAction | null {
  if (state.clusters.length > 0) return null;
  const { finalized, rolledBack } = countsOf(state);
  if (rollbackOf(state) !== null) {
    const isBack = finalized === 0 && !state.tally.hasPartlyMoved;
    return { do: 'end', outcome: isBack ? 'rolled-back' : 'partly' };
  }
  // The last wave has begun and ended. Clusters beyond it are not migrated.
  const isThrough = state.queue.cursor >= (wavesOf(state).at(-1)?.to ?? 0);
  if (!isThrough && nowMs < deadlineMsOf(state)) return null;
  if (finalized === state.queue.total) return { do: 'end', outcome: 'finalized' };
  return { do: 'end', outcome: rolledBack === state.queue.total ? 'rolled-back' : 'partly' };
}

function toAsk({ clusters }: FleetState, nowMs: number): FleetAction | null {
  const silent = clusters.filter((member) => nowMs >= silentUntilMs(member));
  return silent.length === 0 ? null : { do: 'ask', clusters: namesOf(silent) };
}

function silentUntilMs({ standing, heardMs, absent }: FleetCluster): number {
  if (absent || standing === 'ended') return Infinity;
  if (standing === 'foreign') return heardMs + foreignMs;
  return heardMs + (standing === 'under-way' ? silenceMs : soakingSilenceMs);
}

function toGoOn(state: FleetState, nowMs: number): FleetAction | null {
  if (rollbackOf(state) !== null)
    return toRollBack(state) ?? toRestart(state) ?? toResumeDown(state);
  const restart = toRestart(state);
  if (restart !== null) return restart;
  const blocked = clustersAt(state, 'foreign').filter((one) => nowMs >= skipMs(state, one));
  if (blocked.length > 0) return { do: 'give-up', clusters: namesOf(blocked) };
  const finalize = toFinalize(state, nowMs);
  if (finalize !== null) return finalize;
  // After the deadline, only retry failed clusters. Such a cluster may have a member out of
  // service, which rolls back when the cluster is resumed.
  if (nowMs >= deadlineMsOf(state)) return toRetry(state);
  const { window, request } = state;
  if (request.policy.windows.length > 0 && holdsBack('closed-window', 'begin')) {
    if (window === null || nowMs >= window.untilMs) return { do: 'read-window' };
    // Retries may run outside the window, because a cluster checks the window itself before it
    // stops a member.
    if (!window.isOpen) return toRetry(state);
  }
  const retry = toRetry(state);
  if (retry !== null || hasSpentBudget(state)) return retry;
  return (
    toSkipFrozen(state, nowMs) ?? toTakeSecondStep(state, nowMs) ?? toTakeFirstStep(state, nowMs)
  );
}

function toSkipFrozen(state: FleetState, nowMs: number): FleetAction | null {
  const overdue = passedOver(state, nowMs).filter(
    ({ freeze }) => nowMs >= skipFrozenMs(state, freeze.id),
  );
  // Skip a limited number at a time, because the results are recorded in parallel, and Temporal
  // limits a workflow's pending activities.
  return overdue.length === 0 ? null : { do: 'skip-frozen', clusters: overdue.slice(0, lookahead) };
}

/**
 * Restarts lost clusters that may have a node down (AVAIL-5) or that were soaking, regardless of
 * any limit. Such a cluster counts as in progress until its members serve. The cluster needs a slot
 * before it stops another member.
 */
function toRestart(state: FleetState): FleetAction | null {
  const lost = clustersAt(state, 'failed').filter(
    ({ retry, mayBeDown, absent, lost: times }) =>
      retry && (mayBeDown === true || (absent && times > 0)),
  );
  if (lost.length === 0) return null;
  return toReadMachines(state, lost) ?? { do: 'restart', clusters: namesOf(lost) };
}

/** As {@link toRestart}, for a running cluster whose failure has left a node down. */
function toResumeDown(state: FleetState): FleetAction | null {
  const down = clustersAt(state, 'failed').filter(
    ({ retry, absent, accounts = [] }) => retry && !absent && accounts.some(({ isDown }) => isDown),
  );
  if (down.length === 0) return null;
  return { do: 'restart', clusters: namesOf(down) };
}

function toRetry(state: FleetState): FleetAction | null {
  const failed = clustersAt(state, 'failed').filter(({ retry }) => retry);
  // A member keeps moving after its cluster's workflow is gone, so that cluster keeps its slots.
  const lostFirst = failed.toSorted((a, b) => b.lost - a.lost);
  const again = whoBegins(lostFirst, slotsOf(state));
  if (again.length === 0) return toResumeDown(state);
  return toReadMachines(state, again) ?? { do: 'retry', clusters: namesOf(again) };
}

/**
 * Reads the machines of a chosen cluster if they are unknown. A continue-as-new drops the machines
 * of a soaking cluster (clusters.ts), so that cluster would fit any slot. The choice is made again
 * once the machines are known.
 */
function toReadMachines(state: FleetState, chosen: readonly FleetCluster[]): FleetAction | null {
  const unknown = chosen.find(({ hosts }) => hosts.length === 0);
  if (unknown === undefined) return null;
  return { do: 'read-machines', position: unknown.position };
}

/** Clusters that may have a node down go first, and the others in reverse order of their start. */
function toRollBack(state: FleetState): FleetAction | null {
  const foreign = clustersAt(state, 'foreign');
  const open = clustersAt(state, 'under-way', 'between-steps', 'failed', 'soaking', 'soaked');
  const going = open.filter(({ rollingBack, standing }) => rollingBack && standing !== 'failed');
  const limits = { ...state.request.policy.concurrency, soaking: null };
  // A member continues its rollback without its cluster's workflow, and still needs the cluster's
  // slots.
  const keepsSlots = ({ rollingBack, absent }: FleetCluster): number =>
    Number(rollingBack && absent);
  const isUrgent = ({ standing, mayBeDown }: FleetCluster): number =>
    Number(standing === 'under-way' || mayBeDown === true);
  const next = open
    .filter(({ rollingBack, retry }) => !rollingBack || retry)
    .toSorted(
      (a, b) => keepsSlots(b) - keepsSlots(a) || isUrgent(b) - isUrgent(a) || b.begun - a.begun,
    );
  // Consider only the first clusters. Otherwise every run would read the machines of all clusters
  // while the slots are taken.
  const near = next.filter(({ hosts }, n) => n < lookahead || hosts.length > 0);
  const slots = new Slots(limits, { underWay: going, soaking: 0 });
  const chosen = whoBegins(near, slots);
  const clusters = namesOf([...foreign, ...chosen]);
  if (clusters.length === 0) return null;
  return toReadMachines(state, chosen) ?? { do: 'roll-back', clusters };
}

/** With `finalize: per-wave`, finalizes a wave once all its clusters have soaked. */
function toFinalize(state: FleetState, nowMs: number): FleetAction | null {
  if (state.request.policy.finalize !== 'per-wave') return null;
  // Do not finalize, because the target may have caused the failures. The clusters that have soaked
  // would then need their sources.
  if (hasSpentBudget(state)) return null;
  const number = waveNumber(state);
  // After the deadline a wave consists of the clusters that have begun.
  const isCutShort =
    nowMs >= deadlineMsOf(state) &&
    clustersAt(state, 'under-way', 'between-steps', 'soaking').length === 0;
  const waves = wavesOf(state);
  const passed = (isCutShort ? waves[number] : undefined) ?? waves[number - 1];
  if (passed === undefined) return null;
  // A cluster that failed and was repaired later is finalized after the rest of its wave.
  const due = clustersAt(state, 'soaked').filter(
    (one) => one.position < passed.to && (!one.finalizes || nowMs >= finalizeAgainMs(one)),
  );
  return due.length === 0 ? null : { do: 'finalize', wave: passed.name, clusters: namesOf(due) };
}

function finalizeAgainMs({ finalizes, hasRefused, heardMs }: FleetCluster): number {
  return finalizes && hasRefused ? heardMs + refusedMs : Infinity;
}

/** Clusters that have begun take precedence over those that have not. */
function toTakeSecondStep(state: FleetState, nowMs: number): FleetAction | null {
  // The limit on soaking clusters does not apply, because these clusters have soaked once already,
  // and their wave is finalized only after all of them have soaked again.
  const limits = { ...state.request.policy.concurrency, soaking: null };
  const slots = new Slots(limits, { underWay: clustersAt(state, 'under-way'), soaking: 0 });
  const number = waveNumber(state);
  const wave = wavesOf(state)[number];
  const isDue = (one: FleetCluster): boolean =>
    !one.isUnapproved || (isWaveApproved(state, one) && one.position < (wave?.to ?? 0));
  const freezeOf = freezeFinder(state, nowMs);
  const free = clustersAt(state, 'between-steps').filter((one) => freezeOf(one) === undefined);
  const chosen = whoBegins(free.filter(isDue), slots);
  if (wave && number >= state.waves.announced && chosen.some(({ isUnapproved }) => isUnapproved))
    return { do: 'begin-wave', wave, number };
  return chosen.length === 0 ? null : { do: 'begin-second-step', clusters: namesOf(chosen) };
}

function toTakeFirstStep(state: FleetState, nowMs: number): FleetAction | null {
  const number = waveNumber(state);
  const wave = wavesOf(state)[number];
  if (wave === undefined || state.waves.approved <= number) return null;
  const { candidates, nextPage } = state.queue;
  const freezeOf = freezeFinder(state, nowMs);
  const free = candidates.filter((one) => freezeOf(one) === undefined);
  // Read more candidates, so that frozen clusters do not hide the rest of their wave.
  if (nextPage !== null && (nextPage < wave.to ? free : candidates).length < lookahead) {
    return { do: 'read-clusters', from: nextPage };
  }
  const inWave = free.filter(({ position }) => position < wave.to);
  const unsoaked = clustersAt(state, 'under-way', 'between-steps', 'soaking').filter(
    ({ isUnapproved }) => !isUnapproved,
  ).length;
  const most = lacksCanary(state) ? Math.max(0, 1 - unsoaked) : Infinity;
  const chosen = whoBegins(inWave, slotsOf(state)).slice(0, most);
  if (chosen.length === 0) return null;
  return number < state.waves.announced
    ? { do: 'begin', clusters: chosen }
    : { do: 'begin-wave', wave, number };
}

function slotsOf(state: FleetState): Slots {
  const soaking = clustersAt(state, 'soaking', 'soaked').length;
  const underWay = clustersAt(state, 'under-way');
  return new Slots(state.request.policy.concurrency, { underWay, soaking });
}

/** The next time at which the next action may change even without any news. */
export function alarmMs(state: FleetState, nowMs: number): number {
  const times = [
    deadlineMsOf(state),
    state.window?.untilMs ?? Infinity,
    ...state.clusters.map(finalizeAgainMs),
    ...stallTimes(state),
    ...freezeTimes(state),
  ];
  return Math.min(...times.filter((ms) => ms > nowMs), ...state.clusters.map(silentUntilMs));
}

function namesOf(clusters: readonly FleetCluster[]): string[] {
  return clusters.map(({ cluster }) => cluster);
}
