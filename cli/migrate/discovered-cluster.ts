/** Prepares a rollout as `init` does, but asks each server on its own machine. */
import { migrateLauncher } from '../../core/migrate-launcher.ts';
import type { FoundServer } from '../../remote/ask-cluster.ts';
import { settingText } from '../../activities/server/store-setting.ts';
import { parseInventory, parsePolicy } from '../../control/inventory/inventory-file.ts';
import { assert, fail, QuorumshiftError } from '../../core/errors.ts';
import type { LogStore, ProgramName } from '../../core/raft/programs.ts';
import { home, type Discovered, type Job, type Secrets } from '../../remote/contract.ts';
import type { Link } from '../../remote/link.ts';
import type { Machines, Skip } from '../../remote/machines.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { clusterFiles, machineFiles } from '../../install/cluster-files.ts';
import {
  clusterSetup,
  named,
  type ClusterSetup,
  type SetupOptions,
} from '../../install/cluster-setup.ts';
import { oneLine } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';
import { questionOf } from './credentials.ts';
import { aloneNote, draftOf, type Draft } from './declared-cluster.ts';
import {
  destinationsOf,
  firstDestination,
  firstNames,
  requireKnownNames,
  requireOwnUrls,
  sshHostOf,
  type MigrateOptions,
} from './options.ts';

interface Options extends MigrateOptions {
  readonly program: ProgramName;
  readonly onUnreached?: Skip | undefined;
  /** Finds a better error for a machine whose server does not answer; null if there is none. */
  readonly explain?: (link: Link) => Promise<Error | null>;
}

function discoverOn(link: Link, options: Options, ...names: string[]): Promise<Discovered> {
  return link.call('discover', questionOf(options, ...names)).catch(async (error: unknown) => {
    throw (await options.explain?.(link)) ?? error;
  });
}

/** Asks the first machine for the others, and connects to them. Without SSH there are no others. */
export async function findServers(machines: Machines, first: Link, options: Options) {
  const asked = sshHostOf(firstDestination(options));
  const { raftId, cluster } = await discoverOn(first, options, ...firstNames(options));
  const all = named(cluster.servers);
  const own = all.find((server) => server.raftId === raftId);
  if (own === undefined) {
    const reason = `its server ${oneLine(raftId)} is not in the cluster's Raft configuration`;
    throw fail('migrate.refused', { machine: first.name, reason });
  }
  for (const { name } of cluster.unknown ?? []) {
    const reason = `it does not know the server at ${name}`;
    const error = fail('migrate.refused', { machine: first.name, reason });
    if (options.onUnreached === undefined) throw error;
    options.onUnreached(name, error);
  }
  const servers = options.ssh === undefined ? [own] : all;
  // If the first machine goes by its server's name, the user's SSH configuration knows such names.
  const domain = `${asked}.`.startsWith(`${own.name}.`) ? asked.slice(own.name.length) : null;
  const addresses = Object.fromEntries(
    servers.map(({ name, host }) => [name, domain === null ? host : `${name}${domain}`]),
  );
  addresses[own.name] = asked;
  requireKnownNames(options, Object.entries(addresses).flat());
  machines.links.set(own.name, first);
  await machines.openAll(destinationsOf(options, addresses), options.onUnreached);
  // The first machine may have been reached by a name that all servers share.
  const usesRaftHosts = domain === null && options.ssh?.length === 1 && servers.length > 1;
  const lasting = usesRaftHosts ? { ...addresses, [own.name]: own.host } : addresses;
  return { servers, addresses, lasting, unknown: cluster.unknown ?? [] };
}

type FoundServers = Pick<Awaited<ReturnType<typeof findServers>>, 'servers' | 'addresses'>;

export interface AskedServer {
  readonly link: Link;
  readonly server: FoundServer;
  readonly found: Discovered;
}

/** Asks each server on its own machine. */
export async function askServers(
  machines: Machines,
  { servers, addresses }: FoundServers,
  { secrets, ...options }: Options & { readonly secrets: Secrets },
): Promise<AskedServer[]> {
  const ask = async (link: Link, host: string): Promise<AskedServer> => {
    await link.call('keepSecrets', secrets);
    const found = await discoverOn(link, options, host, addresses[host] ?? '');
    const server = servers.find(({ name }) => name === host);
    if (server?.raftId === found.raftId) return { link, server, found };
    const reason = `it does not run the server ${host}; name that machine with --ssh ${host}=<destination>`;
    throw fail('migrate.refused', { machine: link.name, reason });
  };
  const answers = await machines.each((link, host) =>
    ask(link, host).catch((error: unknown) => {
      if (options.onUnreached === undefined || !(error instanceof QuorumshiftError)) throw error;
      options.onUnreached(host, error);
      return null;
    }),
  );
  const asked = answers.filter((one) => one !== null);
  if (options.url !== undefined) requireOwnUrls(asked.map(({ found }) => found.access.url));
  return asked;
}

/** The setup of that server alone. Without `to`, it keeps its log store. */
export function setupOf(
  { server, found }: Omit<AskedServer, 'link'>,
  given: Pick<SetupOptions, 'cluster' | 'agentDir' | 'command'> & {
    readonly to?: LogStore | undefined;
  },
): ClusterSetup {
  const { access, from, raftDir, serverConfig, configFlags, unit } = found;
  const alone = { ...found.cluster, servers: [{ ...server, url: access.url }] };
  const paths = { raftDir, serverConfig, configFlags, unit };
  return clusterSetup(access, alone, { ...given, ...paths, from, to: given.to ?? from });
}

export function recordedName(asked: readonly AskedServer[]): string | undefined {
  return asked.map(({ found }) => found.recordedAs).find(Boolean);
}

export function revertedNotes(asked: readonly AskedServer[]): string[] {
  return asked
    .flatMap(({ server, found: { settingProblem } }) =>
      settingProblem === null ? [] : `Warning: ${server.name}: ${oneLine(settingProblem)}`,
    )
    .toSorted();
}

export async function discoveredCluster(
  machines: Machines,
  servers: FoundServers,
  options: Options & { readonly secrets: Secrets },
): Promise<Draft> {
  const { addresses } = servers;
  const asked = await askServers(machines, servers, options);
  const { program, cluster = recordedName(asked) ?? program } = options;
  const setups = asked.map((one) =>
    setupOf(one, { cluster, agentDir: home, command: [migrateLauncher], to: options.to }),
  );
  const all = setups
    .flatMap((setup) => setup.machines.map((machine) => ({ ...machine, setup })))
    .toSorted((a, b) => (a.member < b.member ? -1 : 1));
  const moving = setups.find(({ from, to }) => from !== to);
  const model = moving ?? setups[0];
  assert(model !== undefined, 'a cluster has a server');
  const canTransfer = setups.every((setup) => setup.canTransfer);
  const [inventory, policy] = clusterFiles({ ...model, canTransfer, machines: all });
  const rules = parsePolicy(families, policy?.text ?? '', 'policy');
  // Without `compact`, a server that is at its target stays as it is.
  const wanted = { ...rules, compact: options.compact === true };
  const rows = all.map(({ member, setup, unit, serverConfig, raftDir }) => {
    const same = options.compact ? `compact ${setup.from}` : 'none';
    const change = setup.from === setup.to ? same : `${setup.from} → ${setup.to}`;
    return [
      member,
      addresses[member] || 'localhost',
      setup.release,
      unit,
      serverConfig,
      raftDir,
      change,
    ].map(oneLine);
  });
  const hasWork = moving !== undefined || wanted.compact;
  return {
    ...draftOf(
      parseInventory(families, inventory?.text ?? '', 'inventory'),
      hasWork ? wanted : rules,
      options,
    ),
    hasWork,
    notes: [
      ...revertedNotes(asked),
      ...(moving === undefined ? [] : [settingNote(program, moving.to)]),
      ...(hasWork && options.ssh === undefined ? [aloneNote] : []),
    ],
    addresses,
    files: new Map(all.map((machine) => [machine.member, machineFiles(machine.setup, machine)])),
    description: textTable([
      ['server', 'machine', 'version', 'unit', 'configuration', 'data', 'change'],
      ...rows,
    ]),
  };
}

/** Gives a machine that was reverted to before the migration its agent's files again. */
export async function configureAgain(
  link: Link,
  { rollout: { cluster, members }, addresses }: Job,
  { host, secrets, ...options }: Options & { readonly host: string; readonly secrets: Secrets },
): Promise<void> {
  await link.call('keepSecrets', secrets);
  const found = await link.call('discover', questionOf(options, host, addresses[host] ?? ''));
  const spec = members.find((one) => one.host === host && one.raftId === found.raftId);
  const server = named(found.cluster.servers).find(({ raftId }) => raftId === spec?.raftId);
  if (spec === undefined || server === undefined) {
    const reason = `it does not run the server ${host}; name that machine with --ssh ${host}=<destination>`;
    throw fail('migrate.refused', { machine: link.name, reason });
  }
  const to = (spec.target ?? spec.source).log.startsWith('wal:') ? 'wal' : 'boltdb';
  const setup = setupOf(
    { server, found },
    { cluster, agentDir: home, command: [migrateLauncher], to },
  );
  await link.call(
    'configure',
    setup.machines.flatMap((machine) => machineFiles(setup, machine)),
  );
}

function settingNote(program: ProgramName, store: LogStore): string {
  return `A migrated server's configuration gets this setting:
  ${settingText(program, store)}
If Puppet, Ansible or another tool manages those files, pause it until you have finalized, and then
give it this setting.`;
}
