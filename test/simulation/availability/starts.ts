/** What `cluster start` and `start` send to Temporal. */
import { contractVersion } from '../../../core/ids.ts';
import { strictTerms } from '../../../core/migration/overrides.ts';
import { withSafeguards } from '../../../core/migration/safeguards.ts';
import { clusterRolloutSchema } from '../../../schemas/cluster-rollout.ts';
import { inputDigest } from '../../../schemas/input-digest.ts';
import { migrationInputSchema } from '../../../schemas/migration.ts';
import type { StartOptions } from '../temporal/workflow-run.ts';
import { cluster, type Member } from './member.ts';
import type { Plan } from './plan.ts';

export const rolloutWorkflowId = `cluster/${cluster}`;

const requested = { contractVersion, requestedBy: 'operator' };

const changes = {
  'to wal': { target: 'wal://{path}' },
  compaction: { compact: true },
  upgrade: { shape: 'binary' },
} as const;

export function rolloutStart({ policy, change }: Plan, members: readonly Member[]): StartOptions {
  const rolloutId = 'r1';
  const input = clusterRolloutSchema.parse({
    ...requested,
    rolloutId,
    cluster,
    members: members.map(({ member, host, uris: { source, target } }) => ({
      member,
      host,
      agentId: null,
      raftId: member,
      source,
      target: change === 'upgrade' ? null : target,
    })),
    policy: { ...policy, ...changes[change], ...(members.length <= 2 && { smallGroup: true }) },
  });
  const args = [
    { rollout: { kind: 'given', input }, coordinator: null, notifies: true, site: strictTerms },
  ];
  return { type: 'migrateCluster', workflowId: rolloutWorkflowId, args, memo: { rolloutId } };
}

export function migrationStart(
  { policy, change, site, voters }: Plan,
  { member, host, uris, workflowId }: Member,
  migrationId = 'm1',
): StartOptions {
  const input = migrationInputSchema.parse({
    ...requested,
    ...uris,
    migrationId,
    replica: { cluster, member },
    host,
    mode: change === 'upgrade' ? 'binary' : null,
    policy: {
      ...policy.replica,
      ...(site?.includes('dependent unit') && { allow: ['dependent-units'] }),
      ...(change === 'compaction' && uris.source.log === uris.target.log && { compact: true }),
      soakSeconds: policy.soakSeconds,
      approval: policy.approval === 'per-cluster' ? 'manual' : 'none',
      finalize: policy.finalize === 'manual' ? 'manual' : 'auto',
    },
  });
  const terms = withSafeguards(strictTerms, strictTerms, { smallGroup: voters === 2 });
  const args = [{ input, inputDigest: inputDigest(input), notifies: true, site: terms }];
  return { type: 'migrateReplica', workflowId, args };
}
