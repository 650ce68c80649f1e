/** `quorumshift orphans`: migrations that machines have open without a workflow. */
import { inParallel } from '../../client/in-parallel.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { orphanedMigrations, type Orphan } from '../../client/temporal/orphaned-migrations.ts';
import { readInventory } from '../../control/inventory/inventory-file.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail, QuorumshiftError } from '../../core/errors.ts';
import { parseReplica, replicaText } from '../../core/ids.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { devBeside } from '../../worker/dev/dev-discovery.ts';
import { rolloutIdOf } from '../../workflows/cluster/member-input.ts';
import { withTemporal, type TemporalOptions } from '../options/temporal-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

interface OrphansOptions extends TemporalOptions {
  readonly inventory?: string;
  readonly host?: string;
  readonly resume?: boolean;
  readonly output: OutputFormat;
}

const startedAtOnce = 8;

export async function orphans(replicas: readonly string[], options: OrphansOptions): Promise<void> {
  const named = replicas.map((text) => replicaText(parseReplica(text)));
  const hosts = await hostsOf(options);
  const { found, problems } = await withTemporal(options, async (given) => {
    const all = await orphanedMigrations(given, hosts);
    const client = new MigrationClient(given);
    const chosen = all.orphans.filter(
      ({ replica }) => named.length === 0 || named.includes(replicaText(replica)),
    );
    const handle = async (orphan: Orphan) => {
      const { input: _, ...shown } = orphan;
      const left =
        (named.length === 0 ? leftToRollout(orphan) : null) ??
        (options.resume === true ? await resume(client, orphan) : 'resume it with --resume');
      return { ...shown, resumed: left === null, remedy: left };
    };
    return { found: await inParallel(chosen, startedAtOnce, handle), problems: all.problems };
  });
  const rows = found.map(({ replica, host, migrationId, phase, workflow, remedy }) => [
    replicaText(replica),
    host,
    migrationId,
    phase ?? '-',
    workflow,
    remedy ?? 'resumed',
  ]);
  print(options.output, { t: 'orphans', orphans: found, problems }, () =>
    [
      rows.length === 0
        ? 'no migration without a workflow was found'
        : textTable([['replica', 'machine', 'migration', 'phase', 'workflow', 'next'], ...rows]),
      ...problems.map((problem) => `not checked: ${problem}`),
    ].join('\n'),
  );
  if (problems.length > 0 || found.some(({ resumed }) => !resumed)) {
    process.exitCode = exitCodes.needsOperator;
  }
}

/** Only a rollout checks the health of the group before each step of its member. */
function leftToRollout({ migrationId }: Orphan): string | null {
  const rolloutId = rolloutIdOf(migrationId);
  return rolloutId === null ? null : `start its cluster or fleet again with --id ${rolloutId}`;
}

/** @returns why it was not resumed, or null */
async function resume(client: MigrationClient, { input, replica }: Orphan): Promise<string | null> {
  if (input === null) return `on its machine: resume ${replicaText(replica)} --from-record`;
  try {
    await client.start(input, { isFromRecord: true });
    return null;
  } catch (error) {
    if (error instanceof QuorumshiftError) return error.message;
    throw error;
  }
}

async function hostsOf({ inventory, host, address }: OrphansOptions): Promise<string[]> {
  const declared =
    inventory === undefined ? null : await readInventory(controlPlaneFamilies, inventory);
  const hosts = new Set([
    ...(host?.split(',') ?? []),
    ...(declared?.clusters ?? []).flatMap(({ members }) => members.map((member) => member.host)),
  ]);
  const local = hosts.size === 0 ? devBeside(address) : null;
  if (local !== null) hosts.add(local.host);
  if (hosts.size > 0) return [...hosts];
  throw fail('usage.invalid', { reason: 'name the machines with --inventory or --host' });
}
