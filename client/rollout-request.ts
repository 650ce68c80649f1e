/**
 * A cluster's rollout as a program requests it. Fields that are left out have the defaults of the
 * policy's schema (schemas/rollout-policy.ts) or of an inventory file.
 */
import type { z } from 'zod';

import { memberTarget } from '../control/rollouts/rollout-input.ts';
import { contractVersion } from '../core/ids.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../schemas/cluster-rollout.ts';
import { inPlainWords } from '../schemas/parsing/plain-issue.ts';
import { policyFileSchema, type describedPolicySchema } from '../schemas/policy-file.ts';
import type { RolloutPolicy } from '../schemas/rollout-policy.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import { controlPlaneFamilies as families } from '../storage/families/registry.ts';
import { requestedUris } from '../storage/uris/absolute-uris.ts';
import { asSent, newId, unfit } from './request-fields.ts';

/** A policy as written in a file, with only the fields that differ from the defaults. */
export type RolloutPolicyRequest = z.input<typeof describedPolicySchema>;

export interface RolloutMemberRequest {
  readonly member: string;
  /** The member's machine, as named in its agent's configuration. */
  readonly host: string;
  /** The member's current storage: `local:///data/a`, or the three URIs. */
  readonly source: string | InstanceUris;
  /**
   * The storage to migrate the member to. Defaults to the policy's target. If null, the storage
   * stays where it is (shape `binary`).
   */
  readonly target?: string | InstanceUris | null;
  /** The member's id in the group's Raft configuration. Defaults to the member's name. */
  readonly raftId?: string;
  readonly agentId?: string | null;
}

/**
 * Describes a cluster's rollout to plan or start. A {@link ClusterRollout} is a request with every
 * field filled in.
 */
export interface ClusterRolloutRequest {
  readonly cluster: string;
  readonly members: readonly RolloutMemberRequest[];
  readonly policy: RolloutPolicyRequest;
  /**
   * The rollout's id. Two starts with the same id are one rollout. If absent, a new id is
   * generated.
   */
  readonly rolloutId?: string;
  /** Who requests the rollout. Defaults to the client's identity. */
  readonly requestedBy?: string;
  readonly contractVersion?: number;
}

/**
 * Validates a request, and fills in its defaults and the members' targets.
 * @throws `usage.invalid` naming the field, `uri.*`, `rollout.invalid`
 */
export function clusterRollout(request: ClusterRolloutRequest, identity: string): ClusterRollout {
  const { cluster } = request;
  const policy = rolloutPolicy(request.policy);
  const targetOf = ({ member, host, source, target }: RolloutMemberRequest) => {
    if (target === null) return null;
    if (target !== undefined) return requestedUris(families, target);
    return memberTarget(families, policy, {
      cluster,
      member,
      host,
      source: requestedUris(families, source),
    });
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

/**
 * Fills in the defaults of a fleet's start.
 * @throws `usage.invalid` naming the field of the policy
 */
export function fleetRollout(request: FleetStart, identity: string) {
  const { fleet, snapshot, rolloutId = newId('r'), requestedBy = identity } = request;
  return { fleet, rolloutId, snapshot, policy: rolloutPolicy(request.policy), requestedBy };
}

/** Validates a policy, and fills in its defaults. @throws `usage.invalid` naming the field */
function rolloutPolicy(request: RolloutPolicyRequest): RolloutPolicy {
  const parsed = policyFileSchema.safeParse(asSent(request), inPlainWords);
  if (parsed.success) return parsed.data;
  throw unfit('policy', parsed.error);
}

export interface FleetStart {
  readonly fleet: string;
  /** The rollout's id: 1 to 20 letters, digits, "_" or "-". If absent, a new id is generated. */
  readonly rolloutId?: string;
  /** The digest of the pinned configuration (inventory and policy). */
  readonly snapshot: string;
  /** The policy of the pinned configuration. */
  readonly policy: RolloutPolicyRequest;
  /**
   * The machines of the pinned configuration. The start is refused while two agents answer for one
   * of them.
   */
  readonly hosts?: readonly string[];
  /** The clusters of the pinned configuration, in its order. A client with a key signs them. */
  readonly rollouts?: readonly ClusterRollout[];
  /** Who requests the rollout. Defaults to the client's identity. */
  readonly requestedBy?: string;
}
