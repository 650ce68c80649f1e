/**
 * Confirms a pause or a stop that a workflow has accepted. An agent that is cut off still rescues
 * its node, so the hold is in effect only once every machine that could rescue a node has the hold
 * in its record (OPS-20).
 */
import pLimit from 'p-limit';

import type { PlacedReplica } from '../../activities/contract.ts';
import { clusterWorkflowId, replicaWorkflowId, runIdOf } from '../../core/ids.ts';
import { namedClusters } from '../../core/migration/fleet-plan.ts';
import type {
  Accepted,
  ClusterStatus,
  FleetStatus,
  MigrationStatus,
} from '../../workflows/messages.ts';
import type { RunSubject } from '../run-names.ts';
import { holdFor, keptError, type Holder, type HoldRequest } from './hold-run.ts';

type Status = MigrationStatus | ClusterStatus | FleetStatus;

export interface Confirmer extends Pick<Holder, 'sources' | 'store' | 'signal'> {
  /** Null if the workflow does not answer soon. */
  status(workflowId: string): Promise<Status | null>;
  sleep(ms: number): Promise<unknown>;
}

/** A machine that has not confirmed the hold yet, or a workflow that has not answered. */
interface Open {
  readonly workflowId: string;
  readonly placed?: PlacedReplica;
  /** The pause has not reached the migration yet, but the migration's node is still up. */
  readonly isUp?: true;
}

const confirmWithinMs = 10_000;
const firstAgainMs = 100;
const longestAgainMs = 1_000;
const askedAtOnce = 16;
const idleStages: readonly string[] = ['soaking', 'finalizing', 'ended'];

/** @throws `hold.not-on-machine`; `hold.kept` if a workflow has not said which nodes are stopped */
export async function confirmHold(
  confirmer: Confirmer,
  subject: RunSubject,
  { request, accepted }: { readonly request: HoldRequest; readonly accepted: Accepted },
): Promise<Accepted> {
  const seen = accepted.fresh ? null : await confirmer.status(subject.workflowId).catch(() => null);
  // This is a repeated request, and somebody has lifted its hold in the meantime.
  if (seen?.paused === false && seen.stage !== 'stopped') return accepted;
  const open = await untilConfirmed(confirmer, subject.workflowId);
  if (open.length === 0) return accepted;
  const run = { subject: subject.workflowId, id: accepted[subject.idName] ?? '' };
  // The workflow has the hold, so the request succeeds even if the store does not answer.
  const kept = await confirmer.store.keep({ ...run, hold: holdFor(subject, request) });
  if (kept?.hold === null) return accepted;
  if (kept !== null)
    await confirmer.signal(run.subject, { id: runIdOf(run), hold: kept.hold }).catch(() => {});
  const unreached = open.flatMap(({ placed }) => placed ?? []);
  const why = `${unreached.length > 0 ? 'an agent' : 'a workflow'} has not confirmed it in time`;
  const isUnknown = unreached.length === 0 && subject.workflowId.startsWith('replica/');
  throw keptError(subject, holdFor(subject, request), {
    why,
    unreached: isUnknown ? null : unreached,
  });
}

async function untilConfirmed(confirmer: Confirmer, workflowId: string): Promise<Open[]> {
  const untilMs = Date.now() + confirmWithinMs;
  let open: Open[] = [{ workflowId }];
  for (let againMs = firstAgainMs; ; againMs = Math.min(longestAgainMs, 2 * againMs)) {
    open = await stillOpen(confirmer, open);
    if (open.length === 0 || Date.now() >= untilMs) return open.filter(({ isUp }) => !isUp);
    await confirmer.sleep(againMs);
  }
}

async function stillOpen(confirmer: Confirmer, runs: readonly Open[]): Promise<Open[]> {
  const found = await pLimit(askedAtOnce).map(runs, async (run): Promise<Open[]> => {
    const status = await confirmer.status(run.workflowId).catch(() => null);
    if (status === null) return [run];
    if ('input' in status) return ofMigration(confirmer, status);
    const parts = partsOf(status).map((workflowId) => ({ workflowId }));
    return [...(await stillOpen(confirmer, parts)), ...(omitsParts(status) ? [run] : [])];
  });
  return found.flat();
}

/** The workflow ids of the rollout's parts that receive its pause and may have a node down. */
function partsOf(status: ClusterStatus | FleetStatus): string[] {
  if ('members' in status) {
    const { cluster } = status.rollout;
    const moving = status.members.filter(
      ({ stage, report }) =>
        ['moving', 'failed', 'soaking'].includes(stage) &&
        !report?.outcome &&
        (stage === 'moving' || report?.rollingBack === true),
    );
    return moving.map(({ member }) => replicaWorkflowId({ cluster, member }));
  }
  return status.clusters
    .filter(({ stage, total }) => total > 0 && !idleStages.includes(stage))
    .map(({ cluster }) => clusterWorkflowId(cluster));
}

/**
 * Whether a fleet's status may omit clusters that have a node down. The status lists a limited
 * number of clusters, and lists last those that soak and need no attention.
 */
function omitsParts(status: ClusterStatus | FleetStatus): boolean {
  const last = 'members' in status ? undefined : status.clusters[namedClusters - 1];
  return last !== undefined && (last.stage !== 'soaking' || last.attention != null);
}

async function ofMigration({ sources }: Confirmer, status: MigrationStatus): Promise<Open[]> {
  const { input, view, paused, stage } = status;
  const placed = { replica: input.replica, host: input.host };
  const workflowId = replicaWorkflowId(input.replica);
  if (status.mayBeRescued !== true)
    return stage === 'preflight' && !paused ? [{ workflowId, isUp: true }] : [];
  const [{ record } = {}] = await sources.records([placed]).catch(() => []);
  // A rescue takes a higher lease, and from then on ignores any pause that arrives.
  const isOwned = record?.lease === view?.lease && record?.recovery?.isRunning !== true;
  const isPaused = isOwned && (record?.holds?.length ?? 0) > 0;
  return isPaused || record?.localPause !== undefined ? [] : [{ workflowId, placed }];
}
