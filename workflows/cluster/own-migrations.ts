/** Tells a rollout's own migrations from others that have one of its ids (OPS-17). */
import { memberAttemptOf, memberInput } from '../../core/migration/member-input.ts';
import { migrationInputText } from '../../core/migration/migration-input-text.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { MemberReport } from '../messages.ts';
import { sha256Text } from '../shared/sha256-text.ts';
import type { Member } from './members.ts';
import { memberNamed, rolloutOf, type ClusterState } from './state.ts';

/** The same digest as in schemas/input-digest.ts. */
export function memberInputDigest(input: MigrationInput): string {
  return sha256Text(migrationInputText({ ...input }));
}

/** The digest of the input that the rollout gives the member's migration with this id. */
export function expectedDigest(state: ClusterState, member: Member, migrationId: string): string {
  const rollout = rolloutOf(state);
  const { step } = memberAttemptOf(migrationId, rollout.rolloutId) ?? member;
  return memberInputDigest(memberInput({ rollout, spec: member.spec, step, migrationId }));
}

/** Renames a migration that has another input, so that the rollout treats it as foreign. */
export function asReported(
  state: ClusterState,
  report: MemberReport,
  inputDigest: string | undefined,
): MemberReport {
  const { migrationId } = report;
  const member = memberNamed(state, report.member);
  if (member === undefined || inputDigest === undefined) return report;
  const hasOurId = memberAttemptOf(migrationId, rolloutOf(state).rolloutId) !== null;
  if (!hasOurId || inputDigest === expectedDigest(state, member, migrationId)) return report;
  return { ...report, migrationId: `${migrationId} with another input` };
}
