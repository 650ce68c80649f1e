/** Builds the input of a member's migration. The result is the same whenever it is built. */
import { migrationDifference } from '../../core/migration/input-difference.ts';
import { migrationInputText } from '../../core/migration/migration-input-text.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { sha256Text } from '../shared/sha256-text.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';

export interface MemberMigration {
  readonly rollout: ClusterRollout;
  readonly spec: RolloutMember;
  readonly step: 'storage' | 'binary';
  readonly migrationId: string;
}

export function memberInput(migration: MemberMigration): MigrationInput {
  const { rollout, spec, step, migrationId } = migration;
  const { policy, cluster, contractVersion, requestedBy } = rollout;
  const target = spec.target ?? spec.source;
  const isAtTarget = step === 'storage' && canonicalJson(target) === canonicalJson(spec.source);
  return {
    contractVersion,
    migrationId,
    replica: { cluster, member: spec.member },
    host: spec.host,
    agentId: spec.agentId,
    // A program is replaced at the storage's location at that time.
    source: step === 'binary' ? target : spec.source,
    target,
    policy: {
      ...policy.replica,
      ...(policy.compact === true && isAtTarget && { compact: true }),
      soakSeconds: policy.soakSeconds,
      // The rollout approves and finalizes.
      approval: policy.continuesSingles === true ? 'none' : 'manual',
      finalize: 'manual',
    },
    mode: step === 'binary' ? 'binary' : null,
    standalone: null,
    requestedBy,
  };
}

/**
 * Says how a record's migration differs from the one that the rollout would give its id. Null if it
 * does not, or if the id is not one of the rollout's.
 */
export function recordDifference(rollout: ClusterRollout, recorded: MigrationInput): string | null {
  const { migrationId, replica } = recorded;
  const spec = rollout.members.find(({ member }) => member === replica.member);
  const { step } = memberAttemptOf(migrationId, rollout.rolloutId) ?? {};
  if (spec === undefined || step === undefined) return null;
  const difference = migrationDifference(
    recorded,
    memberInput({ rollout, spec, step, migrationId }),
  );
  return difference && `for ${rollout.cluster}/${spec.member}, ${difference}`;
}

/** The same digest as in schemas/input-digest.ts. */
export function memberInputDigest(input: MigrationInput): string {
  return sha256Text(migrationInputText({ ...input }));
}

/** `<rollout>-s1`: at most 32 characters. */
export function memberMigrationId(given: {
  readonly rolloutId: string;
  readonly step: 'storage' | 'binary';
  readonly attempt: number;
}): string {
  return `${given.rolloutId}-${given.step === 'storage' ? 's' : 'b'}${given.attempt}`;
}

export { rolloutIdOf } from '../../core/ids.ts';

/** Which of the rollout's attempts a record's migration is; null if it is none of them. */
export function memberAttemptOf(
  migrationId: string | null,
  rolloutId: string,
): { readonly step: 'storage' | 'binary'; readonly attempt: number } | null {
  if (migrationId?.startsWith(`${rolloutId}-`) !== true) return null;
  const [, kind, count] = /^([sb])(\d{1,6})$/.exec(migrationId.slice(rolloutId.length + 1)) ?? [];
  if (kind === undefined) return null;
  return { step: kind === 's' ? 'storage' : 'binary', attempt: Number(count) };
}
