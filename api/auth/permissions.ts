/**
 * The one check of what a caller may change, beyond the role of the route (AUTH-1, AUTH-2). It runs
 * before any handler, so a refused request stores no operation and signs nothing.
 */
import { randomUUID } from 'node:crypto';

import type { FastifyReply, FastifyRequest } from 'fastify';

import { clusterRequests, migrationRequests } from '../../client/steering-requests.ts';
import type { DeclaredMember } from '../../control/inventory/inventory-file.ts';
import { fail, type QuorumshiftError } from '../../core/errors.ts';
import { clusterWorkflowId, fleetWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import { allows, grantText, type Grant, type Role } from '../../core/roles.ts';
import { subjectText } from '../../core/view/interruption.ts';
import type { ApiContext } from '../context.ts';
import { storedClusters, type Placement } from '../requests/replica-placement.ts';
import { identityOf, principalOf, requiredRole } from './authentication.ts';
import { changeKindOf, clusterChangeOf, type ClusterChange } from './cluster-change.ts';
import { FootprintReader, type ReaderContext } from './footprint-reader.ts';
import { freezeVerdict, isFreezeRoute } from './freeze-verdict.ts';
import { limitRefusal, ownFootprint } from './limit-verdict.ts';
import { revivedBy } from './revival-role.ts';
import { roleToStart, type Start } from './start-role.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** The machine and source that a limited caller's start was judged by. */
    placement: Placement | null;
    /** The members that a limited caller's start of a rollout was judged by. */
    members: readonly DeclaredMember[] | null;
  }
}

type Verdict =
  | ({ readonly grant: Grant } & Pick<FastifyRequest, 'placement' | 'members'>)
  | { readonly grant: null; readonly reason: string; readonly mayPass?: true };

const startKinds: Readonly<Record<string, Start['kind']>> = {
  '/v1/migrations': 'migration',
  '/v1/clusters': 'cluster',
  '/v1/fleets': 'fleet',
};

export class Permissions {
  readonly #context: ReaderContext & Pick<ApiContext, 'changes'>;

  constructor(context: ReaderContext & Pick<ApiContext, 'changes'>) {
    this.#context = context;
  }

  /**
   * Refuses, before its body is read, a change that no limited grant can cover.
   * @throws `auth.limited`
   */
  async checkRoute(request: FastifyRequest): Promise<void> {
    const role = roleOf(request);
    if (role !== null && changeKindOf(request) === null && !isFreezeRoute(request))
      await this.#requireUnlimited(request, role);
  }

  /**
   * @throws `auth.approval`, `auth.override`, `auth.revival`, `auth.limited`, `auth.cluster`,
   *   `auth.undecided`, `auth.freeze`
   */
  readonly checkChange = async (
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<FastifyReply | undefined> => {
    const ofRoute = roleOf(request);
    if (ofRoute === null) return undefined;
    if (isFreezeRoute(request)) return this.#checkFreeze(request, reply);
    const ofBody = (await this.#roleOfStart(request)) ?? ofRoute;
    const principal = principalOf(request);
    const mayAll = unlimited(principal.grants, 'approve') !== undefined;
    const revived = mayAll ? null : await revivedBy(this.#context, request);
    const role = revived?.reason == null ? ofBody : 'approve';
    if (revived?.reason != null && !allows(principal.role, role)) {
      // A retry must learn that its change was made, even if somebody has abandoned the run since.
      if (await this.#context.changes.repeatDone(request, reply)) return reply;
      const details = { subject: subjectText(revived.workflowId), reason: revived.reason };
      throw await this.#audited(
        request,
        fail('auth.revival', { ...details, actual: principal.role }),
      );
    }
    // A cluster or a member continues through its interrupted fleet, which no team steers.
    const change = revived?.workflowId.startsWith('fleet/') ? null : clusterChangeOf(request);
    if (change === null || unlimited(principal.grants, role) !== undefined) {
      const needed = mayAll ? 'approve' : role;
      request.principal = {
        ...principal,
        role: await this.#requireUnlimited(request, allows(role, needed) ? role : needed),
      };
      return undefined;
    }
    // A retry must learn that its change was made, even if a machine has gone down since.
    if (await this.#context.changes.repeatDone(request, reply)) return reply;
    const verdict = await (await judgeOf(this.#context, principal.grants))(change, role);
    if (verdict.grant === null) {
      const details = { ...callOf(request), cluster: change.cluster, reason: verdict.reason };
      const code = verdict.mayPass ? 'auth.undecided' : 'auth.cluster';
      throw await this.#audited(request, fail(code, details));
    }
    request.principal = { ...principal, role: verdict.grant.role };
    request.placement = verdict.placement;
    request.members = verdict.members;
    return undefined;
  };

  async #checkFreeze(
    request: FastifyRequest,
    reply: FastifyReply,
  ): Promise<FastifyReply | undefined> {
    const verdict = await freezeVerdict(this.#context.store, request);
    if (verdict.grant === null) {
      if (await this.#context.changes.repeatDone(request, reply)) return reply;
      const details = { ...callOf(request), reason: verdict.reason };
      throw await this.#audited(request, fail('auth.freeze', details));
    }
    request.principal = { ...principalOf(request), role: verdict.grant.role };
    request.body = verdict.body ?? request.body;
    return undefined;
  }

  /** Null for anything but a start. A plan changes nothing, so the role of its route suffices. */
  async #roleOfStart(request: FastifyRequest): Promise<Role | null> {
    const kind = startKinds[request.routeOptions.url ?? ''];
    if (kind === undefined || (request.query as { dryRun?: string }).dryRun === 'true') return null;
    const needed = roleToStart({ kind, body: request.body } as Start);
    const actual = principalOf(request).role;
    if (needed.role === 'operate' || allows(actual, needed.role)) return needed.role;
    const { setting, role: required, effect } = needed;
    const [, ...names] = subjectOf(request).split('/');
    const action = `start a ${kind === 'migration' ? 'migration of' : `rollout of ${kind}`} ${names.join('/')}`;
    const code = effect === 'approves' ? 'auth.approval' : 'auth.override';
    throw await this.#audited(request, fail(code, { action, setting, required, actual }));
  }

  /** @returns the role of the grant that allows the request */
  async #requireUnlimited(request: FastifyRequest, required: Role): Promise<Role> {
    const grant = unlimited(principalOf(request).grants, required);
    if (grant !== undefined) return grant.role;
    throw await this.#audited(request, fail('auth.limited', { ...callOf(request), required }));
  }

  async #audited(request: FastifyRequest, refusal: QuorumshiftError): Promise<QuorumshiftError> {
    const principal = principalOf(request);
    await this.#context.store.audit.append({
      id: randomUUID(),
      by: identityOf(principal),
      role: principal.role,
      action: 'request.refused',
      subject: subjectOf(request),
      reason: refusal.message,
      digests: [],
      outcome: `failed: ${refusal.code}`,
    });
    return refusal;
  }
}

/** The steering requests that these grants may now send to a rollout, or a member's migration. */
export async function permittedRequests(
  context: ReaderContext,
  grants: readonly Grant[],
  { cluster, member }: { readonly cluster: string; readonly member?: string | undefined },
): Promise<string[]> {
  const judge = await judgeOf(context, grants);
  const requests = member === undefined ? clusterRequests : migrationRequests;
  const permitted: string[] = [];
  for (const [request, { role }] of Object.entries<{ readonly role: Role }>(requests)) {
    const named = { cluster, request, body: {} };
    const change: ClusterChange =
      member === undefined
        ? { kind: 'steer-rollout', ...named }
        : { kind: 'steer-migration', member, ...named };
    if (unlimited(grants, role) ?? (await judge(change, role)).grant) permitted.push(request);
  }
  return permitted;
}

/**
 * Judges each limited grant alone, against the current inventory. Two grants are never combined.
 */
async function judgeOf(
  context: ReaderContext,
  grants: readonly Grant[],
): Promise<(change: ClusterChange, required: Role) => Promise<Verdict>> {
  const inventory = await storedClusters(context);
  const footprints = new FootprintReader(context, inventory);
  return async (change, required) => {
    const { cluster, request } = change;
    let byName: string | null = null;
    let byFootprint: string | null = null;
    let undecided: string | null = null;
    for (const grant of grants) {
      if (grant.labels === null || !allows(grant.role, required)) continue;
      // Refuse by name first, so that another team's machines are not even asked.
      byName = limitRefusal(grant.labels, { ...ownFootprint(cluster), request }, inventory);
      if (byName !== null) continue;
      const { placement = null, members = null, ...footprint } = await footprints.read(change);
      byFootprint = limitRefusal(grant.labels, { ...footprint, request }, inventory);
      if (byFootprint === null) return { grant, placement, members };
      if (footprint.mayPass === true && byFootprint === footprint.doubt) undecided = byFootprint;
    }
    if (undecided !== null) return { grant: null, reason: undecided, mayPass: true };
    return { grant: null, reason: byFootprint ?? byName ?? `this requires the role ${required}` };
  };
}

function unlimited(grants: readonly Grant[], required: Role): Grant | undefined {
  return grants.find(({ role, labels }) => labels === null && allows(role, required));
}

/** The role of a route that does more than read; otherwise null. */
function roleOf(request: FastifyRequest): Role | null {
  const role = requiredRole(request) ?? 'admin';
  return request.is404 || role === 'public' || role === 'view' ? null : role;
}

function callOf(request: FastifyRequest): { action: string; actual: string } {
  return {
    action: `${request.method} ${request.url}`,
    actual: principalOf(request).grants.map(grantText).join(' and '),
  };
}

function subjectOf(request: FastifyRequest): string {
  const change = clusterChangeOf(request);
  if (change !== null) {
    return 'member' in change ? replicaWorkflowId(change) : clusterWorkflowId(change.cluster);
  }
  const { fleet } = (request.body ?? {}) as { readonly fleet?: string };
  return fleet === undefined ? 'api' : fleetWorkflowId(fleet);
}
