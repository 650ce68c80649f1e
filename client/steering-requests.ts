/**
 * Every request that steers a migration or a rollout. The commands, the API's routes, the HTTP
 * clients' methods and the page's roles are made from these tables. The help and the page load the
 * tables, so the tables only name their bodies' schemas.
 */
import type { Hold } from '../core/decisions/decision.ts';
import { overrideNames, standingNames, type Override } from '../core/migration/overrides.ts';
import type { Role } from '../core/roles.ts';
import type { BodyName, BodyOf } from '../schemas/http/steering.ts';

export interface SteeringCommand {
  /** What follows the subject in the help's example. */
  readonly example?: string;
  /** The command has an optional `--reason`. */
  readonly explains?: true;
  /**
   * The kind of hold that the command requests. Such a command has the options of the control
   * store, because the store may have to keep the hold.
   */
  readonly holds?: Hold['kind'];
  /** The command has `--wait`. */
  readonly waits?: true;
  /** The command asks for confirmation, unless `--yes` is given. */
  readonly confirms?: true;
  /** The choices of `--allow`, which the command sends first as the request `allow`. */
  readonly overrides?: readonly Override[];
}

export interface SteeringRequest<Body extends BodyName = BodyName> {
  /** The lowest role from which the API accepts the request. */
  readonly role: Role;
  /** Determines the schema of the route, and the arguments of the command and the method. */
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
}

/** A subject's requests by name, in the order of the help. */
export type SteeringRequests = Readonly<
  Record<string, { [Body in BodyName]: SteeringRequest<Body> }[BodyName]>
>;

export const allowRequest = {
  role: 'approve',
  description: 'override these refusals from now on; a resume then retries',
  command: null,
  audited: ({ allow, reason }: BodyOf<'overrides'>): string =>
    [allow.join(', '), reason].filter(Boolean).join(': '),
} as const;

const resumeCommand = { waits: true } as const;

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
    body: 'hold',
    description: 'stop before the next step, and suspend copies immediately',
    command: { explains: true, holds: 'paused' },
  },
  resume: {
    role: 'operate',
    body: 'resume',
    description: 'continue an interrupted migration, retry a failed step, and lift your own pause',
    command: { ...resumeCommand, overrides: overrideNames },
  },
  allow: {
    ...allowRequest,
    body: 'overrides',
  },
  approve: {
    role: 'approve',
    body: 'proof',
    description: 'approve the cutover for the proof that status shows',
    summary: 'Approve the cutover, based on the proof that the status shows',
    command: { example: '--proof <digest>' },
    digests: ({ proof }) => [proof.digest],
  },
  'pass-gate': {
    ...passGateRequest,
    body: 'gate',
  },
  throttle: {
    ...throttleRequest,
    body: 'rate',
  },
  rollback: {
    role: 'approve',
    body: 'reason',
    description: 'return to the source without losing writes',
    command: { waits: true, example: '--reason "too slow"' },
  },
  'cancel-rollback': {
    role: 'approve',
    body: 'reason',
    description: 'cancel the rollback of a stopped replica; it stays on the target',
    command: null,
  },
  accept: {
    role: 'approve',
    body: 'loss',
    description: 'accept a loss that the status offers after a disk was lost, wiped or restored',
    command: { example: 'source-lost --reason "the old disk was replaced"' },
    audited: ({ loss, reason }) => `${loss}: ${reason}`,
  },
  finalize: {
    ...finalizeRequest,
    body: 'plain',
    description: 'keep the target and move the source aside; no rollback is possible afterwards',
  },
  abandon: {
    role: 'approve',
    body: 'reason',
    description: 'end the workflow and leave the machine unchanged; only --lift undoes it',
  },
} satisfies SteeringRequests;

export const clusterRequests = {
  pause: {
    role: 'operate',
    body: 'hold',
    description: 'start no further member or cutover, and suspend copies',
    summary: 'Start no further step, and suspend copies immediately',
    command: { explains: true, holds: 'paused' },
  },
  resume: {
    role: 'operate',
    body: 'resume',
    description: 'continue an interrupted rollout, retry what failed, and lift your own pause',
    command: { ...resumeCommand, overrides: overrideNames },
  },
  allow: {
    ...allowRequest,
    body: 'overrides',
  },
  approve: {
    role: 'approve',
    body: 'plain',
    description: 'approve the cutovers',
  },
  'pass-gate': {
    ...passGateRequest,
    body: 'gate',
  },
  throttle: {
    ...throttleRequest,
    body: 'rate',
    summary: 'Limit the rate of each member’s copies and comparisons',
  },
  skip: {
    role: 'approve',
    body: 'member',
    description: 'skip a member',
    summary: 'Skip a member that is not in progress, or has left its group',
    command: { example: 'n2' },
  },
  rollback: {
    role: 'approve',
    body: 'memberOrAll',
    description: 'roll back all members, the most recent first',
    summary: 'Roll back one member, or all members, the most recent first',
    command: { waits: true, example: '--reason "too slow"' },
  },
  finalize: {
    ...finalizeRequest,
    body: 'some',
    audited: auditedFinalize,
    description: 'finalize all soaking members; no rollback is possible afterwards',
    summary: 'Finalize all soaking members',
  },
  abandon: {
    role: 'approve',
    body: 'reason',
    description: 'end the rollout until resume --lift; its members continue independently',
    summary: "End the rollout; its members' migrations continue independently",
  },
} satisfies SteeringRequests;

export const fleetRequests = {
  pause: {
    role: 'operate',
    body: 'hold',
    description: 'start no further cluster, and pause those in progress',
    summary: 'Start no further step, and suspend copies immediately',
    command: { explains: true, holds: 'paused' },
  },
  resume: {
    role: 'operate',
    body: 'fleetResume',
    description: 'continue an interrupted rollout, retry what failed, and lift your own pause',
    command: { ...resumeCommand, overrides: standingNames },
  },
  allow: {
    ...allowRequest,
    body: 'overrides',
  },
  approve: {
    role: 'approve',
    body: 'wave',
    description: 'approve the next wave',
  },
  'pass-gate': {
    ...passGateRequest,
    body: 'gate',
  },
  throttle: {
    ...throttleRequest,
    body: 'rate',
    description: 'limit the rate of each member’s copies and comparisons',
  },
  stop: {
    role: 'operate',
    body: 'reason',
    description: 'emergency stop: start nothing and pause everything until resume --lift',
    summary: 'Emergency stop: start nothing and pause everything until a resume names it',
    command: { example: '--reason "outage"', holds: 'stopped' },
  },
  skip: {
    role: 'approve',
    body: 'cluster',
    description: 'skip a cluster that has not started or has failed',
    command: { example: 'c17' },
  },
  rollback: {
    role: 'approve',
    body: 'reason',
    description: 'roll back every cluster that is not finalized, the most recent first',
    command: { waits: true },
  },
  finalize: {
    ...finalizeRequest,
    body: 'some',
    audited: auditedFinalize,
    description: 'finalize all soaking clusters; no rollback is possible afterwards',
    summary: 'Finalize all soaking clusters',
    command: { waits: true, confirms: true, overrides: ['reverted-setting'] },
  },
  abandon: {
    role: 'approve',
    body: 'reason',
    description: 'end the rollout until resume --lift; started clusters continue independently',
  },
} satisfies SteeringRequests;

/** The lowest role from which the API accepts a request for a schedule. */
export const scheduleRole: Role = 'admin';
