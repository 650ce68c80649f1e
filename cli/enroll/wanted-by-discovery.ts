/** What the servers of Consul, Nomad or Vault should have: the files of `init`, with no guesses. */

import type { DeclaredMember } from '../../control/inventory/inventory-file.ts';
import { assert } from '../../core/errors.ts';
import { actualProgram, type ProgramName } from '../../core/raft/programs.ts';
import type { FoundServer } from '../../remote/ask-cluster.ts';
import { home, secretNames, type Secrets } from '../../remote/contract.ts';
import { clusterDirectory, launcher, type Survey } from '../../remote/enrollment.ts';
import type { Link } from '../../remote/link.ts';
import { shellCredentials } from '../../remote/shell-credentials.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';
import { describeServer, uriOf } from '../../install/cluster-files.ts';
import {
  askServers,
  findServers,
  recordedName,
  revertedNotes,
  setupOf,
  type AskedServer,
} from '../migrate/discovered-cluster.ts';
import { firstDestination, overridesOf, readSecrets, sshHostsOf } from '../migrate/options.ts';
import { withNames } from './machine-names.ts';
import {
  secretPath,
  storedCluster,
  type Linked,
  type Run,
  type WantedCluster,
  type WantedMachine,
} from './plan.ts';
import { beingMigrated, isAgreed, SkippedMachines } from './unreached.ts';

interface NamedServer extends AskedServer {
  readonly survey: Survey;
  readonly address: string;
  readonly host: string;
  readonly member: string;
  readonly stored: DeclaredMember | undefined;
}

export async function wantedByDiscovery(run: Run, program: ProgramName): Promise<WantedCluster> {
  const { machines, cluster } = run;
  const named = await readSecrets(run.options);
  // Of the shell's credentials, only the CA is no secret (ENROLL-3).
  const usual = await shellCredentials(program, {
    tokenFile: '',
    certFile: '',
    keyFile: '',
    ...named,
  });
  if (usual.sources.length > 0) run.say(`using ${usual.sources.join(', ')}`);
  const secrets = { ...usual.secrets, ...named };
  const skipped = new SkippedMachines(run);
  const options = {
    ...run.options,
    program,
    enrolledAs: cluster,
    onUnreached: skipped.skip,
    explain: (link: Link) => beingMigrated(link, cluster),
  };
  const first = await machines.openFirst(firstDestination(options));
  await first.call('keepSecrets', secrets);
  const servers = await findServers(machines, first, options);
  const asked = await askServers(machines, servers, { ...options, secrets });
  skipped.requireSome(asked);
  const views = asked.map(({ found }) => found.cluster);
  const identity = views.map((one) => one.identity).find(Boolean) ?? null;
  const members = storedCluster(run)?.members ?? [];
  // A server that joins again with an empty disk may have a new id.
  const storedAs = ({ name, raftId }: FoundServer): DeclaredMember | undefined =>
    members.find((it) => it.raftId === raftId) ?? members.find((it) => it.member === name);
  const surveyed = await Promise.all(
    asked
      .toSorted((a, b) => (a.server.name < b.server.name ? -1 : 1))
      .map(async (one) => {
        const { name } = one.server;
        const stored = storedAs(one.server);
        const survey = await one.link.call('survey');
        return {
          ...one,
          survey,
          stored,
          member: stored?.member ?? name,
          address: servers.addresses[name] ?? '',
        };
      }),
  );
  const wanted = await Promise.all(
    (await withNames(run, surveyed, identity)).map((one) => wantedMachine(run, one, secrets)),
  );
  return {
    machines: wanted,
    identity,
    // Every Vault server forwards the question to the active one.
    mayBeOutdated: views.some((one) => actualProgram(program, one) !== 'vault') && !isAgreed(views),
    addresses: sshHostsOf(options, servers.lasting),
    unreached: skipped.among(
      [...servers.servers, ...servers.unknown].map((one) => ({
        name: one.name,
        member: storedAs(one)?.member ?? one.name,
      })),
    ),
    canTransfer: wanted.every(({ canTransfer }) => canTransfer),
    notes: [
      ...revertedNotes(asked),
      ...renamedNotes(asked, cluster),
      ...(await ownTokenNotes(program, named)),
    ],
  };
}

async function wantedMachine(
  { cluster, options }: Run,
  { link, server, found, survey, address, host, member, stored }: NamedServer,
  secrets: Secrets,
): Promise<Linked<WantedMachine> & { canTransfer: boolean }> {
  const sent = secretNames.filter((name) => found.access[name] === `${home}/${name}`);
  const access = {
    ...found.access,
    ...Object.fromEntries(sent.map((name) => [name, secretPath(cluster, name)])),
  };
  const setup = setupOf(
    { server: { ...server, name: member }, found: { ...found, access } },
    { cluster, agentDir: clusterDirectory(cluster), command: [launcher] },
  );
  const [machine] = setup.machines;
  assert(machine !== undefined, 'a server has a machine');
  const { config, scripts, units } = describeServer(setup, machine);
  const { roots, replicas } = config;
  const { raftId, raftDir, serverConfig, from } = found;
  const present = requestedUris(families, uriOf(setup, from, raftDir));
  // An open migration may still roll back.
  const isOpen = survey.records.some(
    ({ replica, phase }) => replica.cluster === cluster && phase !== null,
  );
  const source =
    stored !== undefined && (isOpen || stored.source.log === present.log) ? stored.source : present;
  const agentId = stored?.host === host ? stored.agentId : null;
  return {
    link,
    survey,
    name: server.name,
    host,
    members: [{ member, host, agentId, raftId, source, process: stored?.process ?? null }],
    isDiscovered: true,
    owner: await link.call('storageOwner', {
      paths: [raftDir],
      roots,
      ...(setup.hasWal && { serverConfig }),
    }),
    roots,
    settings: { replicas },
    scripts: Object.fromEntries(scripts.map(({ path, text }) => [path, text])),
    secrets: Object.fromEntries(sent.map((name) => [name, secrets[name]])),
    units,
    overrides: overridesOf(options, server.name, address),
    storageHost: null,
    canTransfer: setup.canTransfer,
  };
}

function renamedNotes(asked: readonly AskedServer[], cluster: string): string[] {
  const name = recordedName(asked) ?? cluster;
  if (name === cluster) return [];
  return [
    `Warning: these servers were migrated as the cluster ${name}, and will refuse a rollout under another name. Enroll them with --cluster ${name}.`,
  ];
}

async function ownTokenNotes(program: ProgramName, { tokenFile }: Secrets): Promise<string[]> {
  const usual = await shellCredentials(program, { caFile: '', certFile: '', keyFile: '' }).catch(
    () => null,
  );
  if (tokenFile === undefined || usual?.secrets.tokenFile?.trim() !== tokenFile.trim()) return [];
  return [
    `Warning: --token-file is your own, ${usual.sources.join()}. Give the agents one of theirs.`,
  ];
}
