/** The outcome of each of a rollout's members, for the rollout's report (OPS-27). Pure. */
import type { EndedMember } from '../../control/reports/write-report.ts';
import { candidateOf, memberEffect, type Member } from './members.ts';

export function endedMember(member: Member): EndedMember {
  const { spec, report } = member;
  const { effect } = memberEffect(member);
  const { noWrites } = member.ordered;
  return {
    member: spec.member,
    host: spec.host,
    outcome: outcomeOf(member),
    reason: member.reason ?? report?.reason ?? null,
    effect,
    // Report `noWrites` only if the member was down, because the permission to stop may have gone
    // unused.
    ...(noWrites !== undefined && effect?.downtimeMs !== undefined && { noWrites }),
    isLive: candidateOf(member).staysUp || member.checked.size?.mode === 'live',
  };
}

function outcomeOf(member: Member): string {
  const { stage, report } = member;
  // After a resume, only the member's stored effect shows that this rollout has migrated the
  // member.
  if (stage === 'finalized' && report === null && !memberEffect(member).effect) return 'unchanged';
  if (stage === 'pending') return 'skipped';
  return stage === 'moving' || stage === 'soaking' ? 'open' : stage;
}
