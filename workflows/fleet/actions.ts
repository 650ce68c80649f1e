/** Carries out the actions of a fleet's rollout. */
import { workflowInfo } from '@temporalio/workflow';

import type { ClusterResult, RunAnswer } from '../../activities/contract.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { freezeText } from '../../core/migration/freezes.ts';
import { listText } from '../../core/situation/sentences.ts';
import type { ActionTable } from '../shared/actions.ts';
import { untilStored } from '../shared/audit-log.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { readWindow } from '../shared/windows.ts';
import { fleetLine } from './audit-lines.ts';
import { readStored, restoreFailure } from './checkpoint.ts';
import { FleetCluster } from './clusters.ts';
import type { FleetActions } from './next-action.ts';
import {
  addCandidates,
  hasBegun,
  noteBegun,
  noteTotal,
  passPosition,
  type Candidate,
} from './parts/queue.ts';
import { addEffect, countEnded } from './parts/tally.ts';
import { noteWave } from './parts/waves.ts';
import type { FleetRun } from './requests.ts';
import { endCluster, noteRolledBack, skipBlocked, startAgain } from './results.ts';
import {
  clusterNamed,
  clustersAt,
  isResumed,
  leaveOut,
  noteEnded,
  notify,
  rollbackOf,
  sendApproval,
  sendOrder,
  skipCandidate,
  wavesOf,
  type FleetState,
} from './state.ts';

/** The number of clusters per page. A page has a few kB. */
const pageClusters = 100;

/** An adopted cluster that has not reported within this time counts as in progress. */
const firstReportsMs = 30_000;

export const fleetActions: ActionTable<FleetRun, FleetActions> = {
  wait: ({ state }, { untilMs }) => untilNews(state, untilMs),

  async open({ state, log }) {
    const { fleet, rolloutId, snapshot, requestedBy, dueMs, resume } = state.request;
    const { schedule } = workflowInfo().memo ?? {};
    const origin = typeof schedule === 'string' && { schedule };
    const { fresh, startedMs } = await untilStored(state, () =>
      storeCalls().openRollout({ fleet, rolloutId, snapshot, dueMs, ...origin }),
    );
    await readStored(state);
    // Write no start line, because that line would undo the abandon.
    if (state.controls.abandon !== undefined) return;
    state.opening = fresh ? { is: 'fresh' } : { is: 'adopting', from: 0 };
    state.startedMs = startedMs;
    log.add(fleetLine(state, { by: resume?.by ?? requestedBy, action: 'start', reason: '' }));
    if (resume?.lift?.length)
      log.add(
        fleetLine(state, { by: resume.by, action: 'resume', reason: '', key: resume.operationId }),
      );
  },

  /**
   * Finds this rollout's clusters that are running, whoever started them, and those that have
   * ended.
   */
  async adopt({ state, rollouts }, { from }) {
    const { clusters, next } = await readPage(state, from);
    const runs = await rollouts.describe(clusters);
    const running = begunAmong(
      state,
      clusters,
      runs.filter((one) => one.state === 'running'),
    );
    await rollouts.coordinate(running.map((one) => add(state, one)));
    state.opening =
      next === null
        ? { is: 'adopted', settledMs: Date.now() + firstReportsMs, lostFrom: 0 }
        : { is: 'adopting', from: next };
  },

  async 'adopt-lost'({ state, rollouts }, { from }) {
    const { clusters, next } = await readPage(state, from);
    const runs = await rollouts.describe(clusters);
    for (const one of begunAmong(state, clusters, runs)) {
      if (state.queue.skip.includes(one.cluster)) continue;
      const member = add(state, one);
      const run = runs.find(({ workflowId }) => workflowId === clusterWorkflowId(one.cluster));
      if (run?.rollback !== undefined && !member.isRetried) {
        Object.assign(member, { absent: true, standing: 'failed', counts: true });
        noteRolledBack(member, run.rollback);
        continue;
      }
      startAgain(state, member);
      member.reason = 'its workflow is gone, and starts again when the fleet continues';
      restoreFailure(state, member);
      if (run?.wasMoving !== true) continue;
      // An operator has already resumed after this loss, so if the workflow is lost again, it is
      // restarted automatically.
      Object.assign(member, { lost: 0, mayBeDown: true });
    }
    if (state.opening.is === 'adopted') state.opening = { ...state.opening, lostFrom: next };
  },

  async 'read-clusters'({ state }, { from }) {
    const { clusters, next } = await readPage(state, from);
    addCandidates(state, clusters, next);
    leaveOut(state);
  },

  async 'read-machines'({ state }, { position }) {
    const { snapshot } = state.request;
    // A rollback goes from the last cluster to the first.
    let from = Math.max(0, position - pageClusters + 1);
    while (from <= position) {
      const request = { snapshot, from, limit: pageClusters };
      const page = await untilStored(state, () => storeCalls().readFleetPage(request));
      for (const member of state.clusters) {
        member.hosts = page.clusters[member.position - from]?.hosts ?? member.hosts;
      }
      from = page.next ?? Infinity;
    }
  },

  /**
   * Stores the results of the ended clusters, and removes those clusters from the state. The
   * results are durable before the clusters are removed.
   */
  async record({ state }) {
    const { fleet, rolloutId } = state.request;
    const endings = state.endings;
    const record = (result: ClusterResult) =>
      untilStored(state, () => storeCalls().recordResult({ fleet, rolloutId, ...result }));
    await Promise.all(endings.map(record));
    const ended = new Set(endings.map(({ cluster }) => cluster));
    for (const { outcome } of endings) countEnded(state, outcome);
    state.clusters = state.clusters.filter(({ cluster }) => !ended.has(cluster));
    state.endings = state.endings.slice(endings.length);
  },

  async 'read-window'({ state }) {
    state.window = await untilStored(state, () => readWindow(state.request.policy.windows));
  },

  async 'begin-wave'({ state, log }, { wave, number }) {
    const reason = `${wave.name}: to ${wave.to}`;
    const line = fleetLine(state, { action: 'begin-wave', reason, key: `${number}` });
    if (await log.permits(line)) noteWave(state, 'announced', number + 1);
  },

  async begin({ state, rollouts }, { clusters }) {
    const members = clusters.map((one) => add(state, one));
    await Promise.all(members.map((member) => rollouts.start(member)));
  },

  ask: ({ state, rollouts }, { clusters }) => rollouts.ask(clustersNamed(state, clusters)),

  'give-up'({ state }, { clusters }) {
    for (const member of clustersNamed(state, clusters))
      skipBlocked(
        state,
        member,
        `${member.reason} (see "quorumshift cluster status ${member.cluster}")`,
      );
  },

  'skip-frozen'({ state }, { clusters }) {
    const byReason = new Map<string, string[]>();
    for (const { candidate, freeze } of clusters) {
      const reason = freezeText(freeze);
      skipCandidate(state, candidate, reason);
      byReason.set(reason, [...(byReason.get(reason) ?? []), candidate.cluster]);
    }
    for (const [reason, names] of byReason) {
      const fate = names.length === 1 ? 'was skipped, and is' : 'were skipped, and are';
      notify(state, 'failed', `${listText(names)} ${fate} unchanged: ${reason}`);
    }
  },

  /** Resumes the clusters, or starts those whose workflows do not run. */
  async retry({ state, rollouts }, { clusters }) {
    const retryOne = async (member: FleetCluster) => {
      const { absent, isRetried } = member;
      Object.assign(member, { retry: false, standing: 'under-way' });
      if (absent) await rollouts.start(member);
      // A cluster's new workflow retries a rolled-back member only after a resume.
      if (!absent || isRetried) resumeInSlot(state, member);
    };
    await Promise.all(clustersNamed(state, clusters).map(retryOne));
  },

  async restart({ state, rollouts }, { clusters }) {
    const restartOne = async (member: FleetCluster): Promise<void> => {
      Object.assign(member, {
        retry: false,
        rollingBack: false,
        standing: 'under-way',
      });
      const { absent, isRetried } = member;
      if (absent) await rollouts.start(member, { needsSlot: true });
      if (absent && !isRetried) return;
      member.isRetried = undefined;
      // No slot is given. The new slot id only distinguishes later reports from those of the
      // failure.
      nameSlot(member);
      sendOrder(state, member, { order: 'resume', needsSlot: true });
    };
    await Promise.all(clustersNamed(state, clusters).map(restartOne));
  },

  async 'begin-second-step'({ state }, { clusters }) {
    for (const member of clustersNamed(state, clusters)) {
      member.standing = 'under-way';
      nameSlot(member);
      sendOrder(state, member, { order: 'next-step' });
      if (member.isUnapproved) sendApproval(state, member);
      member.isUnapproved = undefined;
    }
  },

  async finalize({ state, log }, { wave, clusters }) {
    const reason = `${wave}: ${clusters.length} clusters`;
    log.add(fleetLine(state, { action: 'finalize-wave', reason }));
    for (const member of clustersNamed(state, clusters)) {
      member.finalizes = true;
      member.hasRefused = undefined;
      sendOrder(state, member, { order: 'complete', isOfWave: true });
    }
  },

  async 'roll-back'({ state, rollouts }, { clusters }) {
    const { reason = '', by: onBehalfOf = state.subject } = rollbackOf(state) ?? {};
    const ours = clustersNamed(state, clusters).filter(({ standing }) => standing !== 'foreign');
    for (const member of clustersAt(state, 'foreign')) {
      endCluster(state, member, { outcome: 'skipped', reason: member.reason });
    }
    await Promise.all(
      ours.map(async (member) => {
        const { standing, rollingBack: isAgain, absent } = member;
        const changes = { rollingBack: true, retry: false, counts: false, standing: 'under-way' };
        Object.assign(member, changes);
        if (absent) await rollouts.start(member);
        // A cluster that has failed, or may be about to, also needs a resume. Only the
        // resume then names the slot, because the report that answers the rollback order may still
        // show the failure.
        const needsResume = isAgain || standing === 'under-way';
        if (!needsResume) nameSlot(member);
        // Repeat the order, because a newly started run knows of no rollback, and an operator may
        // have cancelled the rollback.
        sendOrder(state, member, { order: 'rollback', reason, onBehalfOf });
        if (needsResume) resumeInSlot(state, member);
      }),
    );
  },
};

/**
 * Gives the cluster's slot a new id. Reports that were sent before the cluster learned of this id
 * cannot take the slot away.
 */
function nameSlot(member: FleetCluster): void {
  member.namedSlotMs = Date.now();
}

function resumeInSlot(state: FleetState, member: FleetCluster): void {
  member.isRetried = undefined;
  nameSlot(member);
  sendOrder(state, member, { order: 'resume' });
}

function clustersNamed(state: FleetState, names: readonly string[]): FleetCluster[] {
  return names.flatMap((name) => clusterNamed(state, name) ?? []);
}

/** Reads the clusters from this position on that have neither begun nor ended. */
async function readPage(
  state: FleetState,
  from: number,
): Promise<{ clusters: Candidate[]; next: number | null }> {
  const { fleet, rolloutId, snapshot } = state.request;
  const request = { snapshot, from, limit: pageClusters };
  const page = await untilStored(state, () => storeCalls().readFleetPage(request));
  noteTotal(state, page.total);
  const listed = page.clusters
    .map((one, n) => ({ ...one, position: from + n }))
    .filter(({ position }) => !hasBegun(state, position));
  if (!isResumed(state) || listed.length === 0) return { clusters: listed, next: page.next };
  const names = listed.map(({ cluster }) => cluster);
  const results = await untilStored(state, () =>
    storeCalls().endedClusters({ fleet, rolloutId, clusters: names }),
  );
  const byName = new Map(results.map((result) => [result.cluster, result]));
  const clusters = listed.filter(({ cluster, position }) => {
    const result = byName.get(cluster);
    if (result === undefined) return true;
    passPosition(state, position);
    countEnded(state, result.outcome);
    noteEnded(state, position, result);
    const { freedBytes } = result;
    if (freedBytes !== undefined) addEffect(state, { freedBytes });
    return false;
  });
  return { clusters, next: page.next };
}

/** The clusters for which `runs` has a workflow of this rollout. */
function begunAmong(
  state: FleetState,
  clusters: readonly Candidate[],
  runs: readonly RunAnswer[],
): Candidate[] {
  const ours = runs.filter(({ rolloutId }) => rolloutId === state.request.rolloutId);
  const ids = new Set(ours.map(({ workflowId }) => workflowId));
  // The fleet begins no cluster beyond its last wave, so somebody else started such a cluster.
  const end = wavesOf(state).at(-1)?.to ?? 0;
  return clusters
    .filter(({ cluster }) => ids.has(clusterWorkflowId(cluster)))
    .filter(({ position }) => position < end);
}

function add(state: FleetState, { cluster, hosts, position }: Candidate): FleetCluster {
  // A cluster that was rolling back must continue before any other, so it is numbered as if it had
  // begun last.
  const begun =
    noteBegun(state, position) +
    (state.stored.rollingBack.includes(cluster) ? state.queue.total : 0);
  const member = new FleetCluster({ cluster, hosts, position, begun }, Date.now());
  if (state.stored.finalizing.includes(cluster)) member.finalize = 'unsent';
  if (state.stored.retried.includes(cluster)) member.isRetried = true;
  state.clusters = [...state.clusters, member];
  return member;
}
