/** Reads the state of a member, from the member itself and from its record, for a rollout. */
import { fail, messageOf } from '../../core/errors.ts';
import { parseReplica, replicaText, type ReplicaName } from '../../core/ids.ts';
import { isWitnessId } from '../../core/raft/raft-id.ts';
import { isDeleted } from '../../host/replicas/deletion-request.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { checkAddressee, presentView, recordStore, type AgentContext } from '../agent-context.ts';
import type { MemberAnswer, MemberRequest, TransferRequest } from '../contract.ts';
import { hasNoProcess, type AbsenceCheck } from './absence.ts';
import { CannotTransfer, Sealed } from './adapters/member-adapter.ts';
import { hostedTogether } from './hosted-members.ts';

/** Enough to see why; far below what a workflow's history may hold. */
const shownCharacters = 500;

/**
 * Reads a member's Raft state and its record. If the member does not answer, `raft` is null and
 * `problem` says why.

 * @throws `agent.wrong-machine`, `agent.contract-version`; `record.corrupt`, because a record that
 *   cannot be read does not mean that there is none
 */
export async function readMember(
  context: AgentContext,
  request: MemberRequest,
  isAbsent: AbsenceCheck = hasNoProcess,
): Promise<MemberAnswer> {
  checkMemberAddressee(context, request);
  const [record, asked] = await Promise.all([
    recordStore(context, request).read(),
    askMember(context, request),
  ]);
  const { replica, storage, withPeers } = request;
  const uris = record?.primary.uris ?? storage;
  // The search of all processes is made only where a decision can depend on it.
  const matters = asked.hasAdapter === true || (withPeers === true && record?.migration != null);
  const isSilent = asked.raft === null && asked.absence === undefined;
  const isGone = isSilent && matters && uris && (await isAbsent(context, { replica, uris }));
  const wasDeleted =
    isSilent && (await isDeleted(recordStore(context, request)).catch(() => false));
  return {
    ...asked,
    ...(isGone && { absence: 'no-process' }),
    ...(isGone && asked.hasAdapter === true && { problem: `it is down: ${asked.problem}` }),
    ...(wasDeleted && { isDeleted: true, problem: 'its replica was deleted' }),
    binding: record && presentView(record),
    sharesProcessWith: [
      ...sameProcess(context.config, replica),
      ...(request.withHosted === true ? await hostedTogether(context, replica) : []),
    ],
  };
}

/**
 * Asks the member's adapter to transfer the group's leadership.
 * @throws `member.no-adapter`, `member.cannot-transfer`, `member.transfer-failed`,
 *   `agent.wrong-machine`, `agent.contract-version`
 */
export async function transferLeadership(
  context: AgentContext,
  request: TransferRequest,
): Promise<void> {
  checkMemberAddressee(context, request);
  const { to } = request;
  const replica = replicaText(request.replica);
  const action = 'transfer the leadership of';
  const adapter = context.memberAdapter(request.replica);
  if (adapter === null)
    throw fail('member.no-adapter', {
      action,
      replica,
      actual: 'no status adapter is configured for this cluster',
    });
  if (adapter.transferLeadership === null) {
    const actual = 'its adapter has no "transferLeadership"';
    throw fail('member.no-adapter', { action, replica, actual });
  }
  if (isWitnessId(to)) {
    const reason = 'it is a witness, which keeps no data. Transfer it to a data member yourself';
    throw fail('member.transfer-failed', { replica, to, reason });
  }
  try {
    await adapter.transferLeadership(to);
  } catch (cause) {
    const reason = reasonOf(cause);
    if (cause instanceof CannotTransfer) throw fail('member.cannot-transfer', { replica, reason });
    throw fail('member.transfer-failed', { replica, to, reason }, { cause });
  }
}

async function askMember(
  { memberAdapter }: AgentContext,
  { replica, withPeers }: MemberRequest,
): Promise<Pick<MemberAnswer, 'raft' | 'problem' | 'absence' | 'hasAdapter'>> {
  const adapter = memberAdapter(replica);
  if (adapter === null) {
    const { cluster } = replica;
    const problem = `its agent has no adapter for cluster ${cluster}: add it to "clusters" in agent.json, then restart the agent`;
    return { raft: null, problem, hasAdapter: false };
  }
  try {
    const raft = await ((withPeers && adapter.viewWithPeers?.()) ?? adapter.view());
    return { raft, problem: null, hasAdapter: true };
  } catch (error) {
    const sealed = error instanceof Sealed && ({ absence: 'sealed' } as const);
    return { raft: null, problem: reasonOf(error), hasAdapter: true, ...sealed };
  }
}

function reasonOf(error: unknown): string {
  return messageOf(error).slice(0, shownCharacters);
}

/** The other replicas to which the configuration gives this one's `process`. */
export function sameProcess({ replicas }: AgentConfig, replica: ReplicaName): ReplicaName[] {
  const own = replicaText(replica);
  const process = replicas[own]?.process;
  if (process === undefined) return [];
  return Object.entries(replicas)
    .filter(([name, other]) => name !== own && other.process === process)
    .map(([name]) => parseReplica(name));
}

/** Checks that the request is for this agent. The request names the agent only if it is pinned. */
function checkMemberAddressee(context: AgentContext, request: MemberRequest): void {
  checkAddressee(context, { ...request, agentId: request.agentId ?? context.agentId });
}
