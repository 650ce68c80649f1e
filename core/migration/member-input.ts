/** Builds the input of a member's migration. The result is the same whenever it is built. */
import { canonicalJson } from '../text/canonical-json.ts';
import { migrationDifference } from './input-difference.ts';

/** Core imports no schema, so these name the fields of schemas/cluster-rollout.ts that are read. */
interface Spec<Uris> {
  readonly member: string;
  readonly host: string;
  readonly agentId: string | null;
  readonly source: Uris;
  readonly target: Uris | null;
}

interface Rollout<Policy> {
  readonly contractVersion: number;
  readonly rolloutId: string;
  readonly cluster: string;
  readonly requestedBy: string;
  readonly members: readonly Spec<unknown>[];
  readonly policy: {
    readonly replica: Policy;
    readonly soakSeconds: number;
    readonly compact?: boolean;
    readonly continuesSingles?: boolean;
  };
}

/** @returns a `MigrationInput` (schemas/migration.ts) */
export function memberInput<Uris, Policy extends object>(migration: {
  readonly rollout: Rollout<Policy>;
  readonly spec: Spec<Uris>;
  readonly step: 'storage' | 'binary';
  readonly migrationId: string;
}) {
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
      ...(policy.compact === true && isAtTarget && { compact: true as const }),
      soakSeconds: policy.soakSeconds,
      // The rollout approves and finalizes.
      approval: policy.continuesSingles === true ? 'none' : 'manual',
      finalize: 'manual',
    },
    mode: step === 'binary' ? 'binary' : null,
    standalone: null,
    requestedBy,
  } as const;
}

/**
 * Says how a record's migration differs from the one that the rollout would give its id. Null if it
 * does not, or if the id is not one of the rollout's.
 */
export function recordDifference(
  rollout: Rollout<object>,
  recorded: { readonly migrationId: string; readonly replica: { readonly member: string } },
): string | null {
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

/** `<rollout>-s1`: at most 32 characters. */
export function memberMigrationId(given: {
  readonly rolloutId: string;
  readonly step: 'storage' | 'binary';
  readonly attempt: number;
}): string {
  return `${given.rolloutId}-${given.step === 'storage' ? 's' : 'b'}${given.attempt}`;
}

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
