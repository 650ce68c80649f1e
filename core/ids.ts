/** The formats of names and ids, and how they are derived from each other. Pure. */
import { fail } from './errors.ts';

/** One member of one Raft group. Both names: `[A-Za-z0-9._-]{1,64}`, not "." or "..". */
export interface ReplicaName {
  readonly cluster: string;
  readonly member: string;
}

const namePattern = /^(?!\.{1,2}$)[A-Za-z0-9._-]{1,64}$/;

export function isName(text: string): boolean {
  return namePattern.test(text);
}

/** Formats a replica's name as `cluster/member`, as operators type it. */
export function replicaText(replica: ReplicaName): string {
  return `${replica.cluster}/${replica.member}`;
}

/** Parses `cluster/member`. @throws `usage.invalid` */
export function parseReplica(text: string): ReplicaName {
  const [cluster = '', member = '', ...rest] = text.split('/');
  if (rest.length > 0 || !isName(cluster) || !isName(member)) {
    throw fail('usage.invalid', {
      reason: `"${text}" is not a replica name: use <cluster>/<member>, with letters, digits, ".", "_" and "-"`,
    });
  }
  return { cluster, member };
}

/** The workflow that migrates the replica; one at a time by construction. */
export function replicaWorkflowId(replica: ReplicaName): string {
  return `replica/${replicaText(replica)}`;
}

/** The workflow that migrates a cluster, member by member. */
export function clusterWorkflowId(cluster: string): string {
  return `cluster/${cluster}`;
}

/** The workflow that migrates many clusters. */
export function fleetWorkflowId(fleet: string): string {
  return `fleet/${fleet}`;
}

/** The server's id for a schedule of fleet rollouts. */
export function scheduleId(schedule: string): string {
  return `quorumshift/${schedule}`;
}

/** The workflow that reports a schedule's missed runs. */
export function scheduleWatchWorkflowId(schedule: string): string {
  return `schedule/${schedule}`;
}

/** The workflow id of a schedule's runs. Each run's time is appended to it. */
export function scheduledRunWorkflowId(schedule: string): string {
  return `scheduled/${schedule}`;
}

/** The rollout id of a schedule's run. The same scheduled time yields the same id. */
export function scheduledRolloutId(at: Date): string {
  return `s${at
    .toISOString()
    .replace(/\.\d+Z$/, 'Z')
    .replaceAll(/[-:]/g, '')}`;
}

/** The inverse of `scheduledRolloutId`; NaN for any other id. */
export function dueMsOf(rolloutId: string): number {
  const pattern = /^s(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/;
  return pattern.test(rolloutId)
    ? Date.parse(rolloutId.replace(pattern, '$1-$2-$3T$4:$5:$6Z'))
    : NaN;
}

/** The workflow that lets one voter of a group be at risk at a time. */
export function groupLeaseWorkflowId(cluster: string): string {
  return `group/${cluster}`;
}

/**
 * The generation of the workflow code. A release raises it if its code cannot replay the previous
 * release's histories. Each generation has its own task queues, so an earlier worker gets no work
 * of a later generation.
 */
const generation = 4;

/** The oldest release whose agents, storage hosts and commands work with this one. */
export const previousRelease = '0.16.0';
const previousGeneration = 3;

function controlQueueOf(number: number): string {
  return number === 1 ? 'quorumshift-control' : `quorumshift-control-${number}`;
}

/** Task queue of control workers, which run the code in `workflows/`. */
export const controlTaskQueue = controlQueueOf(generation);

/** Task queue of the process that holds the control plane's own store. */
export const storeTaskQueue: string = `quorumshift-store-${generation}`;

export const previousTaskQueue = controlQueueOf(previousGeneration);
export const previousStoreTaskQueue: string = `quorumshift-store-${previousGeneration}`;

/** The open runs on these task queues are handed over (worker/control/handover/). */
export const earlierTaskQueues: readonly string[] = Array.from({ length: generation - 1 }, (_, i) =>
  controlQueueOf(i + 1),
);

/** Task queue of one machine's agent, for the activities that do the work. */
export function hostTaskQueue(host: string): string {
  return `host-${host}`;
}

/** Task queue of one machine's agent, for short steering activities. It has its own slots. */
export function hostControlTaskQueue(host: string): string {
  return `host-${host}-control`;
}

/** An agent's poller identity, which distinguishes two agents with the same machine name. */
export function agentPoller(
  agentId: string,
  { pid, hostname }: { readonly pid: number; readonly hostname: string },
): string {
  return `${agentId} ${pid}@${hostname}`;
}

/**
 * Extracts the agent and its computer from an {@link agentPoller} identity. The result survives a
 * restart, and is null for agents of earlier releases. A cloned computer has the same agent id as
 * its original.
 */
export function polledBy(identity: string): string | null {
  const [, agentId, computer] = /^([\da-f-]{36}) \d+@(.*)$/.exec(identity) ?? [];
  return agentId === undefined ? null : `${agentId} at ${computer}`;
}

/** The identity with which a control worker polls. */
export function controlPoller(
  version: string,
  { pid, hostname }: { readonly pid: number; readonly hostname: string },
  isStoreless = false,
): string {
  return `${pid}@${hostname}${isStoreless ? storelessMark : ''} (${version})`;
}

/** The mark in the identity of a control worker whose installation has no control store. */
export const storelessMark = ' without a store';

/** The release in a {@link controlPoller} identity; null for a worker from before `enroll`. */
export function releaseOfPoller(identity: string): string | null {
  return / \((\S+)\)$/.exec(identity)?.[1] ?? null;
}

/** Version of the activities' inputs and outputs that this release speaks. */
export const contractVersion = 1;

/**
 * The version in the record and the steps of a migration in place. Agents of earlier releases would
 * confuse the migration's source and target, so they refuse this version. Storage hosts of those
 * releases still read the record.
 */
export const inPlaceContractVersion = 2;

/** The rollout that would give a migration this id; null if none would. */
export function rolloutIdOf(migrationId: string): string | null {
  return /^(.+)-[sb]\d{1,6}$/.exec(migrationId)?.[1] ?? null;
}

/**
 * The id under which the store keeps a run's holds. A member's migrations share their rollout's id.
 */
export function runIdOf({
  subject,
  id,
}: {
  readonly subject: string;
  readonly id: string;
}): string {
  return (subject.startsWith('replica/') ? rolloutIdOf(id) : null) ?? id;
}
