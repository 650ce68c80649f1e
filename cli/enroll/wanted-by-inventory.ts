/** What the machines of any program should have, from an inventory and the files beside it. */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';

import { unitNamedIn } from '../../activities/server/find-server.ts';
import {
  readInventory,
  type DeclaredCluster,
  type DeclaredMember,
} from '../../control/inventory/inventory-file.ts';
import { selectClusters } from '../../control/rollouts/rollout-input.ts';
import { readMovedFiles } from '../../install/init-files.ts';
import { clusterDirectory, type Survey } from '../../remote/enrollment.ts';
import { agentConfigSchema, type AgentConfig } from '../../schemas/agent-config.ts';
import { hostConfigSchema } from '../../schemas/host-config.ts';
import { readConfiguration } from '../../schemas/parsing/configuration-file.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { configFileOf } from '../migrate/declared-cluster.ts';
import {
  destinationsOf,
  overridesOf,
  requireKnownNames,
  sshHostsOf,
  usage,
} from '../migrate/options.ts';
import { withNames } from './machine-names.ts';
import {
  storedCluster,
  type EnrollOptions,
  type Run,
  type Settings,
  type WantedCluster,
  type WantedMachine,
} from './plan.ts';
import { SkippedMachines } from './unreached.ts';

/** Null without `--inventory`. */
export async function declaredIn({
  inventory,
  cluster,
}: EnrollOptions): Promise<DeclaredCluster | null> {
  if (inventory === undefined) return null;
  const selection = cluster === undefined ? {} : { clusters: [cluster] };
  const [first, other] = selectClusters(
    await readInventory(families, inventory),
    selection,
  ).clusters;
  if (first !== undefined && other === undefined) return first;
  throw usage('the inventory has several clusters: choose one with --cluster');
}

export async function wantedByInventory(
  run: Run,
  declared: DeclaredCluster,
): Promise<WantedCluster> {
  const { options, machines } = run;
  const hosts = [...new Set(declared.members.map(({ host }) => host))];
  requireKnownNames(options, hosts);
  // A mistake in a file is reported before the upload.
  for (const host of hosts) await readMachine(options, declared, host);
  const addresses = Object.fromEntries(hosts.map((host) => [host, host]));
  const skipped = new SkippedMachines(run);
  await machines.openAll(destinationsOf(options, addresses), skipped.skip);
  const surveyed = await machines.each(async (link, host) => {
    const wanted = await readMachine(options, declared, host);
    const survey = await link.call('survey');
    const members = wanted.members.map((one) => ({
      ...one,
      source: presentSource(run, one, survey),
    }));
    const paths = members.flatMap(({ source }) => ownPaths(families, source));
    const owner = await link.call('storageOwner', { paths, roots: wanted.roots });
    return {
      ...wanted,
      members,
      link,
      survey,
      owner,
      declared: host,
      member: members[0]?.member ?? '',
    };
  });
  skipped.requireSome(surveyed);
  return {
    machines: await withNames(run, surveyed),
    addresses: sshHostsOf(options, addresses),
    unreached: skipped.among(declared.members.map(({ member, host }) => ({ member, name: host }))),
    canTransfer: true,
    notes: [],
  };
}

/** The file may be from before a migration. One that is open may still roll back. */
function presentSource(
  run: Run,
  { member, source }: DeclaredMember,
  { records }: Survey,
): DeclaredMember['source'] {
  const record = records.find(
    ({ replica }) => replica.cluster === run.cluster && replica.member === member,
  );
  if (record?.phase == null) return record?.uris ?? source;
  return storedCluster(run)?.members.find((one) => one.member === member)?.source ?? source;
}

/** The agent may serve other clusters, so its hooks and adapter go into each replica's entry. */
async function readMachine(
  options: EnrollOptions,
  { cluster, members: all }: DeclaredCluster,
  host: string,
): Promise<Omit<WantedMachine, 'survey' | 'owner'>> {
  const directory = clusterDirectory(cluster);
  const file = configFileOf(options, host, 'agent.json');
  const { config, scripts: beside } = await readMovedFiles(file, { host, directory });
  const { roots, hooks, schemes, clusters, replicas, signing: _ours, ...general } = config;
  const scripts = Object.fromEntries(beside.map(({ path, text }) => [path, text]));
  const members = all.filter((member) => member.host === host);
  const shared = { hooks, ...(schemes && { schemes }), ...clusters[cluster] };
  const entries = members
    .map(({ member }) => `${cluster}/${member}`)
    .map((name) => [name, { ...shared, ...replicas[name] }] as const);
  const stopped = entries.flatMap(
    ([
      ,
      {
        hooks: { stop },
      },
    ]) => {
      const words = stop === 'none' ? [] : stop.exec;
      return (
        unitNamedIn([words.join(' '), ...words.map((word) => scripts[word] ?? '')].join('\n')) ?? []
      );
    },
  );
  const overrides = overridesOf(options, host);
  return {
    name: host,
    host,
    members,
    isDiscovered: false,
    roots,
    settings: {
      ...without(agentConfigSchema.parse({ host, roots }), general),
      replicas: Object.fromEntries(entries),
    },
    scripts,
    secrets: {},
    units: [...new Set(stopped)],
    overrides,
    storageHost: await storageHostOf(options, config),
  };
}

async function storageHostOf(
  options: EnrollOptions,
  agent: AgentConfig,
): Promise<WantedMachine['storageHost']> {
  const file = configFileOf(options, agent.host, 'host.json');
  if (!existsSync(file) && options.live !== true) return null;
  const { roots, familyModules } = agent;
  const config = existsSync(file)
    ? await readConfiguration(file, hostConfigSchema)
    : { roots, familyModules };
  return { ...without(hostConfigSchema.parse({ roots }), config), roots: config.roots };
}

function without(defaults: Settings, settings: Settings): Settings {
  return Object.fromEntries(
    Object.entries(settings).filter(([name, value]) => !isDeepStrictEqual(value, defaults[name])),
  );
}
