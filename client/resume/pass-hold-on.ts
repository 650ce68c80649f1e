/** Forwards a queued hold to the workflows and machines that belong to the held run (OPS-20). */
import pLimit from 'p-limit';

import type { PlacedReplica } from '../../activities/contract.ts';
import type { Hold } from '../../core/decisions/decision.ts';
import { clusterWorkflowId, replicaWorkflowId, runIdOf } from '../../core/ids.ts';
import { isInTransition, isPhase } from '../../core/phases.ts';
import type { SentHold } from '../../workflows/messages.ts';
import type { MachinePause } from '../../workflows/questions/keep-hold.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';
import { askingOnce, type LatestRun, type RunSources } from './run-sources.ts';
import { belongsTo } from './source-facts.ts';

export interface Messenger {
  readonly sources: RunSources;
  /** Does nothing if no workflow runs under the id. */
  signal(workflowId: string, sent: SentHold): Promise<void>;
  /** @returns for each pause whether its machine obeys it */
  pauseOnMachines(pauses: readonly MachinePause[]): Promise<readonly boolean[]>;
}

export interface HeldRun {
  readonly subject: string;
  readonly id: string;
  /** The run has a workflow, but that workflow has not answered. */
  readonly isRunning: boolean;
  readonly replicas: readonly PlacedReplica[];
}

interface Reach {
  /** The run is a migration, and its machine has the hold. */
  readonly isInEffect: boolean;
  /** The replicas whose nodes may start although they are held. Null if those are unknown. */
  readonly unreached: readonly PlacedReplica[] | null;
}

const askedAtOnce = 16;

/** Never fails, because the hold is already queued, and the store worker also signals it. */
export function passHoldOn(messenger: Messenger, run: HeldRun, hold: Hold): Promise<Reach> {
  const pass = run.isRunning ? toWorkflow : toParts;
  return pass(messenger, run, hold).catch(() => ({ isInEffect: false, unreached: null }));
}

/**
 * Signals the hold to the run's workflow, which forwards it once a worker is available. Until then,
 * the hold reaches no machine.
 */
async function toWorkflow(messenger: Messenger, run: HeldRun, hold: Hold): Promise<Reach> {
  const { subject, id, replicas } = run;
  await messenger.signal(subject, { id: runIdOf(run), hold });
  if (subject.startsWith('replica/'))
    return { isInEffect: false, unreached: replicas.length === 1 ? replicas : null };
  const unreached = await pLimit(askedAtOnce).map(replicas, async (placed) => {
    const latest = await messenger.sources.latest(replicaWorkflowId(placed.replica));
    return latest !== null && belongsTo(latest.id, id) && mayHaveStoppedNode(latest)
      ? [placed]
      : [];
  });
  return { isInEffect: false, unreached: unreached.flat() };
}

async function toParts(messenger: Messenger, run: HeldRun, hold: Hold): Promise<Reach> {
  const { subject, replicas } = run;
  const isMigration = subject.startsWith('replica/');
  const id = runIdOf(run);
  // Read the records first. If no workflow is running afterwards, the leases in those records
  // belong to closed workflows.
  const records = await messenger.sources.records(replicas, true);
  const sources = askingOnce(messenger.sources);
  const ownRun = async (workflowId: string): Promise<LatestRun | null> => {
    const latest = await sources.latest(workflowId);
    return belongsTo(latest?.id, id) ? latest : null;
  };
  const signals = new Set<string>();
  const pauses: MachinePause[] = [];
  const unreached: PlacedReplica[] = [];
  await pLimit(askedAtOnce).map(records, async (placed) => {
    const { replica, host, record } = placed;
    const [clusterId, memberId] = [clusterWorkflowId(replica.cluster), replicaWorkflowId(replica)];
    const [cluster, member] = await Promise.all([ownRun(clusterId), ownRun(memberId)]);
    const isOpen = belongsTo(record?.migrationId, id);
    const isSilent = record === undefined;
    // Temporal knows every member that has begun, unless Temporal has also lost the rollout.
    const mayBeDown = member === null ? cluster === null : mayHaveStoppedNode(member);
    if (isSilent && (isMigration || mayBeDown)) unreached.push({ replica, host });
    const isAtRisk = isMigration || isSilent || (isOpen && isInTransition(record?.phase ?? null));
    if (!isMigration && cluster?.run === 'running') signals.add(clusterId);
    else if (member?.run === 'running') {
      if (isAtRisk && (isMigration || !isSilent || mayBeDown)) signals.add(memberId);
    } else if (isOpen && isAtRisk) pauses.push(...pauseOf(placed, hold));
  });
  await pLimit(askedAtOnce).map([...signals], (to) => messenger.signal(to, { id, hold }));
  const obeyed = pauses.length === 0 ? [] : await messenger.pauseOnMachines(pauses);
  unreached.push(...pauses.filter((_, n) => obeyed[n] !== true));
  return { isInEffect: isMigration && obeyed[0] === true, unreached };
}

/**
 * Whether the migration may have stopped its node. Temporal lists a phase some seconds late, so
 * only a long phase, the soak, proves that the node is up.
 */
export function mayHaveStoppedNode({
  run,
  outcome,
  phase = '',
}: Pick<LatestRun, 'run' | 'outcome' | 'phase'>): boolean {
  const hasEnded = run === 'completed' && outcome !== 'abandoned';
  return !hasEnded && (!isPhase(phase) || isInTransition(phase));
}

function pauseOf({ replica, host, record }: PlacedRecord, hold: Hold): MachinePause[] {
  if (record == null) return [];
  const { lease, holds = [], input } = record;
  // The machine has no throttle until a workflow has sent it a limit, so default to the policy's.
  const { bytesPerSecond = input?.policy.bytesPerSecond ?? null } = record;
  return [
    {
      replica,
      host,
      lease,
      holds: [hold, ...holds.filter((one) => one.id !== hold.id)],
      bytesPerSecond,
    },
  ];
}
