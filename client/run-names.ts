/**
 * How a caller names a run. A replica, cluster or fleet stands for its latest run. With an id, as a
 * start or a status returns it, the call concerns that run and no other (OPS-15).
 */
import { fail } from '../core/errors.ts';
import {
  clusterWorkflowId,
  fleetWorkflowId,
  replicaText,
  replicaWorkflowId,
  type ReplicaName,
} from '../core/ids.ts';

export type MigrationRun =
  | (ReplicaName & { readonly migrationId?: string })
  | { readonly replica: ReplicaName; readonly migrationId: string | null };
export type ClusterRun = string | { readonly cluster: string; readonly rolloutId: string | null };
export type FleetRun = string | { readonly fleet: string; readonly rolloutId: string | null };

export interface CallOptions {
  /** Ends the call, which throws the signal's reason. A request that has arrived still counts. */
  readonly signal?: AbortSignal | undefined;
}

export interface RunSubject<Path = unknown> {
  /** The name without the id, as the API's routes take it. */
  readonly path: Path;
  readonly workflowId: string;
  /** Its name in messages, such as `kv/n1`, `cluster kv`. */
  readonly text: string;
  /** The field of the id, in a memo, a report and a query string. */
  readonly idName: 'migrationId' | 'rolloutId';
  /** Null for the latest run. */
  readonly id: string | null;
}

export function migrationSubject(run: MigrationRun): RunSubject<ReplicaName> {
  const { cluster, member } = 'replica' in run ? run.replica : run;
  const path = { cluster, member };
  const [workflowId, text] = [replicaWorkflowId(path), replicaText(path)];
  return { path, workflowId, text, idName: 'migrationId', id: run.migrationId ?? null };
}

export function clusterSubject(run: ClusterRun): RunSubject<{ cluster: string }> {
  const { cluster, rolloutId: id = null } = typeof run === 'string' ? { cluster: run } : run;
  const workflowId = clusterWorkflowId(cluster);
  return { path: { cluster }, workflowId, text: `cluster ${cluster}`, idName: 'rolloutId', id };
}

export function fleetSubject(run: FleetRun): RunSubject<{ fleet: string }> {
  const { fleet, rolloutId: id = null } = typeof run === 'string' ? { fleet: run } : run;
  const workflowId = fleetWorkflowId(fleet);
  return { path: { fleet }, workflowId, text: `fleet ${fleet}`, idName: 'rolloutId', id };
}

/** Reads the run's id from a memo, a report or an answer. */
export function idIn(
  fields: { readonly migrationId?: unknown; readonly rolloutId?: unknown } = {},
): string | null {
  const id = fields.migrationId ?? fields.rolloutId;
  return typeof id === 'string' ? id : null;
}

/** The error for a subject that has no run at all. */
export function noRunError({ idName, text }: RunSubject): Error {
  return idName === 'migrationId'
    ? fail('migration.not-found', { replica: text })
    : fail('rollout.not-found', { subject: text });
}
