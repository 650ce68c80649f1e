/**
 * A rollout's lines in the audit log. A line's id is derived from its content, so a line that any
 * run of the rollout writes again appears only once. Pure.
 */
import type { AuditEntry, ProofName } from '../../activities/contract.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { memberInput, memberMigrationId } from '../../core/migration/member-input.ts';
import { rolloutText } from '../../core/migration/rollout-input-text.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { Operation } from '../messages.ts';
import { actionOf } from '../shared/audit-log.ts';
import type { PendingRequest } from '../shared/requests.ts';
import { sha256Text } from '../shared/sha256-text.ts';
import type { Member, Rollback } from './members.ts';
import { memberInputDigest } from './own-migrations.ts';
import {
  memberNamed,
  rolloutOf,
  unreadRollout,
  type ClusterRequests,
  type ClusterState,
} from './state.ts';

interface Line {
  /** Defaults to the rollout itself. */
  readonly by?: string;
  readonly action: string;
  readonly reason: string;
  /** Digests to record in addition to that of the rollout's configuration. */
  readonly digests?: readonly string[];
  /** Distinguishes this line from another with the same content. */
  readonly key?: string;
}

export function clusterLine(
  state: ClusterState,
  { by = 'quorumshift', action, reason, digests: more = [], key = '' }: Line,
): AuditEntry {
  const rollout = state.rollout ?? unreadRollout(state);
  const subject = clusterWorkflowId(rollout.cluster);
  const own = 'snapshot' in rollout ? rollout.snapshot : sha256Text(rolloutText(rollout));
  const digests = [own, ...more];
  const contentHash = sha256Text(canonicalJson([by, action, reason, digests, key])).slice(0, 32);
  return {
    id: `${subject}/${rollout.rolloutId}/${contentHash}`,
    by,
    action,
    subject,
    reason,
    digests,
  };
}

/**
 * Builds the line that records who started the rollout, with which policy, and on which machines.
 * @param runId the id of the first run
 */
export function startLine(state: ClusterState, runId: string): AuditEntry {
  const { request, fleet } = state;
  const { rolloutId, members, policy, requestedBy } = rolloutOf(state);
  const places = members.map(({ member, host }) => `${member} on ${host}`).join(', ');
  const by = fleet.coordinator === null ? '' : ` for ${fleet.coordinator}`;
  return clusterLine(state, {
    by: request.resume?.by ?? requestedBy,
    action: 'start',
    reason: `${rolloutId}${by}: ${places}${markers.policy}${canonicalJson(policy)}`,
    digests: request.rollout.kind === 'snapshot' ? [request.rollout.snapshot] : [],
    key: runId,
  });
}

/** Builds the line of a request. Only a fleet sends `next-step`. */
export function requestLine(
  state: ClusterState,
  request:
    | PendingRequest<ClusterRequests>
    | { readonly name: 'next-step'; readonly given: Operation },
): AuditEntry {
  const { operationId: key, onBehalfOf: by = request.given.by } = request.given;
  return clusterLine(state, {
    by,
    action: actionOf(request.name),
    reason: reasonOf(state, request),
    key,
  });
}

function reasonOf(state: ClusterState, request: Parameters<typeof requestLine>[1]): string {
  if (request.name === 'throttle') return `${request.given.bytesPerSecond ?? 'no limit'}`;
  if (request.name === 'allow') return request.given.allow.join(', ');
  if (request.name === 'passGate') return `${request.given.gate}: ${request.given.reason}`;
  if (request.name === 'continuePart') return request.given.part;
  if (request.name === 'skip') {
    const { member, departed } = request.given;
    if (departed !== true) return member;
    return `${member}, which ${memberNamed(state, member)?.removal.isRebuilt ? 'was rebuilt' : 'has left the group'}`;
  }
  if (request.name === 'abandon' || request.name === 'pause') return request.given.reason ?? '';
  if (request.name === 'amend') {
    return request.given.members.map(({ member, host }) => `${member} on ${host}`).join(', ');
  }
  if (request.name !== 'rollback') return '';
  const { member, reason } = request.given;
  return member === null ? reason : `${member}: ${reason}`;
}

export function beginLine(state: ClusterState, member: Member): AuditEntry {
  const rollout = rolloutOf(state);
  const { spec, step } = member;
  const migrationId = migrationIdOf(state, member);
  const digests = [memberInputDigest(memberInput({ rollout, spec, step, migrationId }))];
  return clusterLine(state, { action: 'begin', reason: memberText(state, member), digests });
}

/**
 * Builds the line that permits a stop or a cutover.
 * @param proof null if the member is to be stopped, and has no proof yet
 */
export function permitLine(
  state: ClusterState,
  { member, proof, untilMs }: { member: Member; proof: ProofName | null; untilMs: number | null },
): AuditEntry {
  const text = memberText(state, member);
  // A permission in another window gets its own line.
  const key = untilMs === null ? {} : { key: `${untilMs}` };
  if (proof === null) return clusterLine(state, { action: 'stop-member', reason: text, ...key });
  const reason = `${text}: proof of generation ${proof.generation}`;
  return clusterLine(state, { action: 'cutover', reason, digests: [proof.digest], ...key });
}

export function rollbackLine(
  state: ClusterState,
  member: Member,
  { by, reason }: Pick<Rollback, 'by' | 'reason'>,
): AuditEntry {
  const text = `${memberText(state, member)}: ${reason}`;
  return clusterLine(state, { by, action: 'take-back', reason: text });
}

/** Names a member and its migration. */
export function memberText(state: ClusterState, member: Member): string {
  return `${member.spec.member} (${migrationIdOf(state, member)})`;
}

function migrationIdOf(state: ClusterState, member: Member): string {
  const { migrationId, step, attempt } = member;
  return migrationId ?? memberMigrationId({ rolloutId: rolloutOf(state).rolloutId, step, attempt });
}
