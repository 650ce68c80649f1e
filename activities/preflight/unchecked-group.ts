/** Refuses to stop a node whose group the agent cannot ask for its health (AVAIL-1). */
import { addOverrides } from '../../core/migration/overrides.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { storedPeers } from '../../storage/braft-payloads/stored-peers.ts';
import type { InstanceUris, StoredServer } from '../../storage/contracts.ts';
import type { AgentContext } from '../agent-context.ts';
import type { PreflightScope } from '../contract.ts';
import { Obstacle, type Check } from './findings.ts';
import { readRunning } from './running-checks.ts';
import { judge } from './site-checks.ts';

/** Adds a finding only for the start of a single migration whose agent has no adapter. */
export async function checkUncheckedGroup(
  context: AgentContext,
  request: PreflightScope & { readonly input: MigrationInput },
  check: Check,
): Promise<void> {
  const { replica, source, standalone, policy } = request.input;
  if (request.isSingleStart !== true || standalone !== null) return;
  if (context.memberAdapter(replica) !== null) return;
  const measure = async (): Promise<string> => {
    // The other checks report a source that is missing or damaged.
    const read = await readRunning(() => storedGroup(context, source)).catch(() => []);
    const members = read instanceof Error ? 0 : read.length;
    if (members === 1) return 'its storage shows a single voter';
    const shown = members === 0 ? 'does not show its voters' : `shows ${members} members`;
    throw new Obstacle(
      `the agent has no status adapter for cluster ${replica.cluster}, and the storage ${shown}, so the stop may cost the group its quorum`,
      'add an adapter to "clusters" in agent.json and restart the agent (docs/integrate/cluster-adapters.md)',
    );
  };
  const claim = 'the health of the other voters can be checked';
  await judge(
    [{ name: 'group checked', claim, override: 'unchecked-group', measure }],
    addOverrides({ site: request.site ?? { allow: [] } }, policy.allow),
    check,
  );
}

async function storedGroup(
  { files, families }: AgentContext,
  uris: InstanceUris,
): Promise<StoredServer[]> {
  const family = families.familyOf(uris);
  if (family.storedServers !== undefined) return family.storedServers(uris, { files });
  const instance = await families.open(uris, 'read-only', { files });
  try {
    return await storedPeers(instance);
  } finally {
    await instance.close();
  }
}
