/** Queries a migration's node and its group, for the decisions of stop-rules.ts. */
import type { Finding, MemberAnswer, MemberRequest } from '../../activities/contract.ts';
import { replicaText } from '../../core/ids.ts';
import { addOverrides, isAllowed, type SiteTerms } from '../../core/migration/overrides.ts';
import { safeguardsOf } from '../../core/migration/safeguards.ts';
import {
  groupSize,
  refusalsText,
  stopVerdict,
  whyNotServing,
  type OwnSight,
  type StopQuestion,
  type StopVerdict,
} from '../../core/raft/stop-verdict.ts';
import { checkGroup } from '../cluster/check-group.ts';
import type { AgentCalls } from '../shared/agent-calls.ts';
import { requirePassed } from '../shared/failures.ts';
import { noteFindings } from './parts/steps.ts';
import { modeOf, type ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

interface Asking {
  readonly state: ReplicaState;
  readonly calls: AgentCalls;
}

const checkName = 'group can spare it';

export async function checkStop(
  run: Asking,
  { isRollback }: { readonly isRollback: boolean },
): Promise<void> {
  const { state } = run;
  const { node, input } = state;
  const staysUp = modeOf(state) === 'live';
  const own = await readNode(run, { withPeers: true, storage: input.source });
  // A rollback of a live replica stops no node, so the check only determines whether the rollback
  // needs the lock.
  const stops = !(staysUp && isRollback);
  const seen =
    node.roster !== undefined && own.absence === undefined && stops
      ? await checkGroup(node.roster, { isSigned: state.signed !== undefined })
      : { ...own, voters: node.voters };
  const { member } = input.replica;
  const question = { member, staysUp, isUnderWay: false, isRollback, isLocked: true };
  const terms = addOverrides(state.controls, input.policy.allow);
  const verdict = stopVerdict(seen, { ...question, ...acceptedBy(terms) });
  node.verdict = { ...verdict, ...(!stops && { refusals: [] }), atMs: Date.now() };
  const others = state.steps.findings.filter(({ check }) => check !== checkName);
  const isRefused = verdict.needsSmallGroup === true && state.view === null;
  const found = verdict.warning !== null || isRefused ? [groupFinding(verdict)] : [];
  noteFindings(state, [...others, ...found]);
  if (isRefused) requirePassed(replicaText(input.replica), found);
}

/** The risks that the operator has accepted for a group that cannot spare a voter. */
export function acceptedBy(
  terms: SiteTerms,
): Pick<StopQuestion, 'mayBeShrunken' | 'keepsTwoVoters'> {
  const keepsTwoVoters = !safeguardsOf(terms).smallGroup;
  return { mayBeShrunken: isAllowed(terms, 'shrunken-group'), keepsTwoVoters };
}

export async function readNode(
  { state, calls }: Asking,
  more: Pick<MemberRequest, 'withPeers' | 'storage'> = {},
): Promise<OwnSight> {
  const { node } = state;
  const nodeStatus = sightOf(await calls.ask.readMember({ ...addresseeOf(state), ...more }));
  node.readMs = Date.now();
  node.hasAdapter = nodeStatus.hasAdapter;
  if (nodeStatus.raft !== null)
    node.voters = Math.max(node.voters ?? 0, groupSize(nodeStatus.raft));
  const reason = nodeStatus.hasAdapter ? whyNotServing(nodeStatus) : null;
  if (reason === null) delete node.seal;
  else if (nodeStatus.absence === 'sealed' || node.seal !== undefined) {
    const isCurrent = nodeStatus.absence === 'sealed';
    node.seal = { reason, sinceMs: node.seal?.sinceMs ?? node.readMs, isCurrent };
  }
  return nodeStatus;
}

/**
 * Converts a member's answer for the stop rules. An agent of an earlier release does not report
 * `hasAdapter`, so a Raft status is taken as the sign of an adapter.
 */
export function sightOf(answer: MemberAnswer): OwnSight {
  return { ...answer, hasAdapter: answer.hasAdapter ?? answer.raft !== null };
}

export function groupFinding(verdict: StopVerdict): Finding {
  const { refusals, isAbsent, warning, needsSmallGroup } = verdict;
  const check = { check: checkName, limit: 'a healthy majority of the other voters' };
  if (refusals.length > 0) {
    const remedy = needsSmallGroup
      ? 'use --small-group if the group’s clients can bear the stop'
      : 'repair or unseal the other voters, or use --standalone';
    return {
      ...check,
      ok: false,
      status: 'failed',
      measured: refusalsText(refusals).slice(0, 500),
      remedy,
    };
  }
  const measured = warning ?? (isAbsent ? 'it does not vote now' : 'the others are a majority');
  const remedy = warning === null ? '' : 'make sure that the group’s clients can bear the stop';
  return { ...check, ok: true, status: warning === null ? 'passed' : 'warning', measured, remedy };
}
