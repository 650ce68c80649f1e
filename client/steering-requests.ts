/**
 * Every request that steers a migration, a rollout or a schedule. The commands and the API's routes
 * are both made from these tables. The help loads them, so they only name their bodies' schemas.
 */
import type { Role } from '../control/store/token-table.ts';
import type { Hold } from '../core/decisions/decision.ts';
import { overrideNames, standingNames, type Override } from '../core/migration/overrides.ts';
import { formOf } from '../core/situation/commands.ts';
import type { BodyName, BodyOf } from '../schemas/http/steering.ts';
import type { Accepted } from '../workflows/messages.ts';
import type { ControlPlane, Schedules } from './control-plane.ts';
import type { ClusterRun, FleetRun, MigrationRun } from './run-names.ts';
import type { TriggeredRun } from './temporal/schedule-client.ts';
import type { OperationOptions } from './temporal/workflow-calls.ts';

export type SteeredClients = Pick<ControlPlane, 'migrations' | 'clusters' | 'fleets'>;

export interface SteeringCommand {
  /** What follows the subject in the help's example. */
  readonly example?: string;
  /** It has an optional `--reason`. */
  readonly explains?: true;
  /** It holds the run, so it has the options of the control store, which may have to keep it. */
  readonly holds?: Hold['kind'];
  /** It has `--wait`. */
  readonly waits?: true;
  /** It asks for confirmation, unless `--yes` is given. */
  readonly confirms?: true;
  /** The choices of `--allow`, which it sends first as the request `allow`. */
  readonly overrides?: readonly Override[];
}

export interface SteeringRequest<Subject, Body extends BodyName = BodyName> {
  /** The least role that the API accepts it from. */
  readonly role: Role;
  /** Determines the schema of the route, and the arguments and options of the command. */
  readonly body: Body;
  readonly description: string;
  /** Replaces the description in the API. */
  readonly summary?: string;
  /** The action's name in the audit log, if it is not the request's. */
  readonly action?: string;
  /** The request's command. Null if it has no command of its own. */
  readonly command?: SteeringCommand | null;
  /** Returns the reason for the audit log, instead of the one in the body. */
  audited?(body: BodyOf<Body>): string;
  /** Returns the digests that the request is based on, for the audit log. */
  digests?(body: BodyOf<Body>): string[];
  send(
    clients: SteeredClients,
    subject: Subject,
    body: BodyOf<Body>,
    options?: OperationOptions,
  ): Promise<Accepted>;
}

/** A subject's requests by name, in the order of the help. */
export type SteeringRequests<Subject> = Readonly<
  Record<string, { [Body in BodyName]: SteeringRequest<Subject, Body> }[BodyName]>
>;

export const allowRequest = {
  role: 'approve',
  description: 'override these refusals from now on; a resume then retries',
  command: null,
  audited: ({ allow, reason }: BodyOf<'overrides'>): string =>
    [allow.join(', '), reason].filter(Boolean).join(': '),
} as const;

const resumeCommand = { waits: true, example: '--if-interrupted' } as const;

const throttleRequest = {
  role: 'operate',
  description: 'limit the rate of copies and comparisons',
  command: { example: '50MiB' },
} as const;

const passGateRequest = {
  role: 'approve',
  description: 'let the run pass a gate from now on',
  command: { example: 'error-rate --reason "Prometheus is down"' },
  audited: ({ gate, reason }: BodyOf<'gate'>): string => `${gate}: ${reason}`,
} as const;

const finalizeRequest = {
  role: 'approve',
  action: 'complete',
  command: { waits: true, confirms: true, overrides: ['unhealthy-node', 'reverted-setting'] },
} as const;

function auditedFinalize({ only, reason }: BodyOf<'some'>): string {
  return [reason, only && `only ${only.join(', ')}`].filter(Boolean).join('; ');
}

export const migrationRequests = {
  pause: {
    role: 'operate',
    body: 'plain',
    description: 'stop before the next step, and suspend copies immediately',
    command: { explains: true, holds: 'paused' },
    send: ({ migrations }, replica, { reason }, options) =>
      migrations.pause(replica, { ...options, reason }),
  },
  resume: {
    role: 'operate',
    body: 'resume',
    description: 'continue an interrupted migration, lift a pause, or retry a failed step',
    command: { ...resumeCommand, overrides: overrideNames },
    send: ({ migrations }, replica, body, options) =>
      migrations.resume(replica, { ...options, ...formOf(body) }),
  },
  allow: {
    ...allowRequest,
    body: 'overrides',
    send: ({ migrations }, replica, { allow }, options) =>
      migrations.allow(replica, allow, options),
  },
  approve: {
    role: 'approve',
    body: 'proof',
    description: 'approve the cutover for the proof that status shows',
    summary: 'Approve the cutover, based on the proof that the status shows',
    command: { example: '--proof <digest>' },
    digests: ({ proof }) => [proof.digest],
    send: ({ migrations }, replica, { proof }, options) =>
      migrations.approve(replica, proof, options),
  },
  'pass-gate': {
    ...passGateRequest,
    body: 'gate',
    send: ({ migrations }, run, { gate, reason }, options) =>
      migrations.passGate(run, { gate, reason }, options),
  },
  throttle: {
    ...throttleRequest,
    body: 'rate',
    send: ({ migrations }, replica, { bytesPerSecond }, options) =>
      migrations.throttle(replica, bytesPerSecond, options),
  },
  rollback: {
    role: 'approve',
    body: 'reason',
    description: 'return to the source without losing writes',
    command: { waits: true, example: '--reason "too slow"' },
    send: ({ migrations }, replica, { reason }, options) =>
      migrations.rollback(replica, reason, options),
  },
  'cancel-rollback': {
    role: 'approve',
    body: 'reason',
    description: 'cancel the rollback of a stopped replica; it stays on the target',
    command: null,
    send: ({ migrations }, replica, { reason }, options) =>
      migrations.cancelRollback(replica, reason, options),
  },
  accept: {
    role: 'approve',
    body: 'loss',
    description: 'accept a loss that the status offers after a disk was lost, wiped or restored',
    command: { example: 'source-lost --reason "the old disk was replaced"' },
    audited: ({ loss, reason }) => `${loss}: ${reason}`,
    send: ({ migrations }, replica, { loss, reason }, options) =>
      migrations.accept(replica, { loss, reason }, options),
  },
  finalize: {
    ...finalizeRequest,
    body: 'plain',
    description: 'keep the target and move the source aside; no rollback is possible afterwards',
    send: ({ migrations }, replica, _body, options) => migrations.finalize(replica, options),
  },
  abandon: {
    role: 'approve',
    body: 'reason',
    description: 'end the workflow and leave the machine unchanged; resume --lift undoes it',
    send: ({ migrations }, replica, { reason }, options) =>
      migrations.abandon(replica, reason, options),
  },
} satisfies SteeringRequests<MigrationRun>;

export const clusterRequests = {
  pause: {
    role: 'operate',
    body: 'plain',
    description: 'start no further member or cutover, and suspend copies',
    summary: 'Start no further step, and suspend copies immediately',
    command: { explains: true, holds: 'paused' },
    send: ({ clusters }, cluster, { reason }, options) =>
      clusters.pause(cluster, { ...options, reason }),
  },
  resume: {
    role: 'operate',
    body: 'resume',
    description: 'continue an interrupted rollout, lift a pause, or retry what failed',
    command: { ...resumeCommand, overrides: overrideNames },
    send: ({ clusters }, cluster, body, options) =>
      clusters.resume(cluster, { ...options, ...formOf(body) }),
  },
  allow: {
    ...allowRequest,
    body: 'overrides',
    send: ({ clusters }, cluster, { allow }, options) => clusters.allow(cluster, allow, options),
  },
  approve: {
    role: 'approve',
    body: 'plain',
    description: 'approve the cutovers',
    send: ({ clusters }, cluster, _body, options) => clusters.approve(cluster, options),
  },
  'pass-gate': {
    ...passGateRequest,
    body: 'gate',
    send: ({ clusters }, run, { gate, reason }, options) =>
      clusters.passGate(run, { gate, reason }, options),
  },
  throttle: {
    ...throttleRequest,
    body: 'rate',
    summary: 'Limit the rate of each member’s copies and comparisons',
    send: ({ clusters }, cluster, { bytesPerSecond }, options) =>
      clusters.throttle(cluster, bytesPerSecond, options),
  },
  skip: {
    role: 'approve',
    body: 'member',
    description: 'skip a member',
    summary: 'Skip a member that is not in progress, or has left its group',
    command: { example: 'n2' },
    send: ({ clusters }, cluster, { member, departed }, options) =>
      clusters.skip(cluster, member, departed === true ? { ...options, departed } : options),
  },
  rollback: {
    role: 'approve',
    body: 'memberOrAll',
    description: 'roll back all members, the most recent first',
    summary: 'Roll back one member, or all members, the most recent first',
    command: { waits: true, example: '--reason "too slow"' },
    send: ({ clusters }, cluster, { member, reason }, options) =>
      clusters.rollback(cluster, { member, reason }, options),
  },
  finalize: {
    ...finalizeRequest,
    body: 'some',
    audited: auditedFinalize,
    description: 'finalize all soaking members; no rollback is possible afterwards',
    summary: 'Finalize all soaking members',
    send: ({ clusters }, cluster, { only }, options) =>
      clusters.finalize(cluster, { ...options, only }),
  },
  abandon: {
    role: 'approve',
    body: 'reason',
    description: 'end the rollout; its members’ migrations continue independently',
    summary: "End the rollout; its members' migrations continue independently",
    send: ({ clusters }, cluster, { reason }, options) =>
      clusters.abandon(cluster, reason, options),
  },
} satisfies SteeringRequests<ClusterRun>;

export const fleetRequests = {
  pause: {
    role: 'operate',
    body: 'plain',
    description: 'start no further cluster, and pause those in progress',
    summary: 'Start no further step, and suspend copies immediately',
    command: { explains: true, holds: 'paused' },
    send: ({ fleets }, fleet, { reason }, options) => fleets.pause(fleet, { ...options, reason }),
  },
  resume: {
    role: 'operate',
    body: 'fleetResume',
    description: 'continue an interrupted rollout, lift a pause or stop, or retry what failed',
    command: { ...resumeCommand, overrides: standingNames },
    send: ({ fleets }, fleet, { clusters, ...body }, options) =>
      fleets.resume(fleet, { ...options, ...formOf(body), ...(clusters && { clusters }) }),
  },
  allow: {
    ...allowRequest,
    body: 'overrides',
    send: ({ fleets }, fleet, { allow }, options) => fleets.allow(fleet, allow, options),
  },
  approve: {
    role: 'approve',
    body: 'wave',
    description: 'approve the next wave',
    send: ({ fleets }, fleet, { wave }, options) => fleets.approve(fleet, { ...options, wave }),
  },
  'pass-gate': {
    ...passGateRequest,
    body: 'gate',
    send: ({ fleets }, run, { gate, reason }, options) =>
      fleets.passGate(run, { gate, reason }, options),
  },
  throttle: {
    ...throttleRequest,
    body: 'rate',
    description: 'limit the rate of each member’s copies and comparisons',
    send: ({ fleets }, fleet, { bytesPerSecond }, options) =>
      fleets.throttle(fleet, bytesPerSecond, options),
  },
  stop: {
    role: 'operate',
    body: 'reason',
    description: 'emergency stop: start nothing and pause everything',
    summary: 'Emergency stop: start nothing and pause everything until resume',
    command: { example: '--reason "outage"', holds: 'stopped' },
    send: ({ fleets }, fleet, { reason }, options) => fleets.stop(fleet, reason, options),
  },
  skip: {
    role: 'approve',
    body: 'cluster',
    description: 'skip a cluster that has not started or has failed',
    command: { example: 'c17' },
    send: ({ fleets }, fleet, { cluster }, options) => fleets.skip(fleet, cluster, options),
  },
  rollback: {
    role: 'approve',
    body: 'reason',
    description: 'roll back every cluster that is not finalized, the most recent first',
    command: { waits: true },
    send: ({ fleets }, fleet, { reason }, options) => fleets.rollback(fleet, reason, options),
  },
  finalize: {
    ...finalizeRequest,
    body: 'some',
    audited: auditedFinalize,
    description: 'finalize all soaking clusters; no rollback is possible afterwards',
    summary: 'Finalize all soaking clusters',
    command: { waits: true, confirms: true, overrides: ['reverted-setting'] },
    send: ({ fleets }, fleet, { only }, options) => fleets.finalize(fleet, { ...options, only }),
  },
  abandon: {
    role: 'approve',
    body: 'reason',
    description: 'end the rollout; clusters that have started continue independently',
    send: ({ fleets }, fleet, { reason }, options) => fleets.abandon(fleet, reason, options),
  },
} satisfies SteeringRequests<FleetRun>;

/**
 * A request that steers a schedule. Temporal itself carries these out, and the API accepts them
 * from an admin.
 */
export interface ScheduleRequest {
  readonly description: string;
  /** Replaces the description in the API. */
  readonly summary?: string;
  send(schedules: Schedules, schedule: string, note: string): Promise<TriggeredRun | void>;
}

export const scheduleRequests = {
  pause: {
    description: 'start no further run, and drop one that waits; a begun rollout continues',
    send: (schedules, schedule, note) => schedules.pause(schedule, note),
  },
  resume: {
    description: 'start scheduled runs again',
    send: (schedules, schedule, note) => schedules.resume(schedule, note),
  },
  trigger: {
    description: 'start a run now',
    summary: 'Start a run now, subject to the overlap policy',
    send: async (schedules, schedule) => (await schedules.start(schedule)).run,
  },
  delete: {
    description: 'delete a schedule; rollouts that it has started continue',
    summary: 'Delete the schedule; rollouts that it has started continue',
    send: (schedules, schedule) => schedules.delete(schedule),
  },
} satisfies Readonly<Record<string, ScheduleRequest>>;
