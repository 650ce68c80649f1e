/**
 * A cluster's rollout as a program requests it. Fields that are left out have the defaults of the
 * policy's schema (schemas/rollout-policy.ts) or of an inventory file.
 */
import type { z } from 'zod';

import { memberTarget } from '../control/rollouts/rollout-input.ts';
import { contractVersion } from '../core/ids.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../schemas/cluster-rollout.ts';
import { inPlainWords } from '../schemas/parsing/plain-issue.ts';
import { rolloutPolicySchema, type RolloutPolicy } from '../schemas/rollout-policy.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../storage/families/registry.ts';
import { requestedUris } from '../storage/uris/absolute-uris.ts';
import { asSent, newId, unfit } from './request-fields.ts';

/** A policy as a file has it: only what differs from the defaults. */
export type RolloutPolicyRequest = z.input<typeof rolloutPolicySchema>;

export interface RolloutMemberRequest {
  readonly member: string;
  /** Its machine, as its agent is configured. */
  readonly host: string;
  /** What it is on: `local:///data/a`, or the three URIs. */
  readonly source: string | InstanceUris;
  /** Absent: where the policy's target leads. Null: its storage stays (shape `binary`). */
  readonly target?: string | InstanceUris | null;
  /** How the group's own configuration calls it; absent: by the member's name. */
  readonly raftId?: string;
  readonly agentId?: string | null;
}

/** A {@link ClusterRollout} is one with nothing left out. */
export interface ClusterRolloutRequest {
  readonly cluster: string;
  readonly members: readonly RolloutMemberRequest[];
  readonly policy: RolloutPolicyRequest;
  /** Starting twice with one id is one rollout. Absent: a new one. */
  readonly rolloutId?: string;
  /** Absent: the client's identity. */
  readonly requestedBy?: string;
  readonly contractVersion?: number;
}

/** @throws `usage.invalid` naming the field, `uri.*`, `rollout.invalid` */
export function clusterRollout(request: ClusterRolloutRequest, identity: string): ClusterRollout {
  const { cluster } = request;
  const policy = rolloutPolicy(request.policy);
  const targetOf = ({ member, host, target }: RolloutMemberRequest) => {
    if (target === null) return null;
    if (target !== undefined) return requestedUris(families, target);
    return memberTarget(families, policy, { cluster, member, host });
  };
  const parsed = clusterRolloutSchema.safeParse(
    asSent({
      ...request,
      contractVersion: request.contractVersion ?? contractVersion,
      rolloutId: request.rolloutId ?? newId('r'),
      members: request.members.map((given) => ({
        ...given,
        agentId: given.agentId ?? null,
        raftId: given.raftId ?? given.member,
        source: requestedUris(families, given.source),
        target: targetOf(given),
      })),
      policy,
      requestedBy: request.requestedBy ?? identity,
    }),
    inPlainWords,
  );
  if (parsed.success) return parsed.data;
  throw unfit('rollout', parsed.error);
}

/** @throws `usage.invalid` naming the field of the policy */
export function fleetRollout(request: FleetStart, identity: string) {
  const { fleet, snapshot, rolloutId = newId('r'), requestedBy = identity } = request;
  return { fleet, rolloutId, snapshot, policy: rolloutPolicy(request.policy), requestedBy };
}

/** With its defaults filled in. @throws `usage.invalid` naming the field */
function rolloutPolicy(request: RolloutPolicyRequest): RolloutPolicy {
  const parsed = rolloutPolicySchema.safeParse(asSent(request), inPlainWords);
  if (parsed.success) return parsed.data;
  throw unfit('policy', parsed.error);
}

export interface FleetStart {
  readonly fleet: string;
  /** 1 to 20 letters, digits, "_" or "-". Absent: a new one. */
  readonly rolloutId?: string;
  /** Digest of the stored snapshot of inventory and policy. */
  readonly snapshot: string;
  /** The snapshot's. */
  readonly policy: RolloutPolicyRequest;
  /** The snapshot's machines. The start is refused while two agents answer for one of them. */
  readonly hosts?: readonly string[];
  /** Absent: the client's identity. */
  readonly requestedBy?: string;
}
