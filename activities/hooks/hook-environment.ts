/** The variables that a hook and its check receive (docs/integrate/hooks.md). */
import { fileURLToPath } from 'node:url';

import type { ReplicaName } from '../../core/ids.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';

/** The migration for which a hook runs. */
export interface HookOccasion {
  readonly replica: ReplicaName;
  readonly migrationId: string;
  readonly direction: 'forward' | 'back';
  readonly source: InstanceUris;
  readonly target: InstanceUris;
}

/** @param given.side the instance that the node is or will be on */
export function hookVariables(
  families: FamilyRegistry,
  given: HookOccasion & { readonly side: 'source' | 'target'; readonly phase: string },
): Record<string, string> {
  const uris = given[given.side];
  return {
    QUORUMSHIFT_CLUSTER: given.replica.cluster,
    QUORUMSHIFT_MEMBER: given.replica.member,
    QUORUMSHIFT_MIGRATION: given.migrationId,
    QUORUMSHIFT_PHASE: given.phase,
    QUORUMSHIFT_DIRECTION: given.direction,
    QUORUMSHIFT_FAMILY: families.familyOf(uris).name,
    QUORUMSHIFT_LOG_URI: uris.log,
    QUORUMSHIFT_META_URI: uris.meta,
    QUORUMSHIFT_SNAPSHOT_URI: uris.snapshot,
    QUORUMSHIFT_SOURCE_URI: given.source.log,
    QUORUMSHIFT_TARGET_URI: given.target.log,
    QUORUMSHIFT_NODE: process.execPath,
    QUORUMSHIFT_PROGRAM: fileURLToPath(new URL('../../../bin/quorumshift.mjs', import.meta.url)),
  };
}
