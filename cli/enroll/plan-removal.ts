/** Plans `enroll --remove` (ENROLL-6). It needs the machines, but no running server. */
import { hasCode } from '../../core/errors.ts';
import {
  machineKeys,
  signingKeyFile,
  trustedKeysFile,
} from '../../control/signing/key-directory.ts';
import { replicaText } from '../../core/ids.ts';
import { configPath, environmentPath, keyDir, unitPath } from '../../core/installed-paths.ts';
import { secretNames } from '../../remote/contract.ts';
import {
  commandPath,
  launcher,
  receiptPath,
  temporalDirectory,
  type FileChange,
  type Survey,
} from '../../remote/enrollment.ts';
import { destinationsOf, firstDestination, sshHostOf } from '../migrate/options.ts';
import { runningRollout } from './control-side.ts';
import { settingsIn, within, withSettings } from '../../install/kept-edits.ts';
import { commandText } from './plan-machine.ts';
import { planSchedules } from './plan-schedules.ts';
import {
  refused,
  secretPath,
  storedCluster,
  type Control,
  type MachinePlan,
  type Plan,
  type Run,
} from './plan.ts';

export async function planRemoval(run: Run): Promise<Plan> {
  const { options, cluster, machines, control } = run;
  await requireNoMigration(run);
  const before = storedCluster(run);
  const hosts = before?.members.map(({ host }) => host) ?? [];
  const first = await machines.openFirst(firstDestination(options));
  const { receipts, config, key } = await first.call('survey');
  const receipt = receipts.find((one) => one.cluster === cluster);
  if (receipt === undefined && before !== null)
    throw refused(
      first.name,
      `"enroll" has installed nothing for ${cluster} there; name one of its machines (${hosts.join(', ')}) with --ssh`,
    );
  const { departed = false, without = [] } = options;
  // Its replacement may have its name.
  const enrolled = machineKeys(control.keys, config?.host ?? '');
  const isMember =
    hosts.includes(config?.host ?? '') && (enrolled.length === 0 || enrolled.includes(key ?? ''));
  if (departed && isMember)
    throw refused(
      first.name,
      `the inventory still has it in ${cluster}; enroll that cluster again first`,
    );
  if (!departed && !isMember && before !== null)
    throw refused(
      first.name,
      `it is no member of ${cluster}; add --departed to remove only its own agent, or name a member with --ssh`,
    );
  machines.links.set(receipt?.name ?? sshHostOf(first.name), first);
  const others = Object.entries(departed ? {} : (receipt?.addresses ?? {})).filter(
    (names) => !names.some((name) => without.includes(name)),
  );
  await machines
    .openAll(destinationsOf(options, Object.fromEntries(others)))
    .catch((error: unknown) => {
      if (!hasCode(error, 'migrate.unreachable')) throw error;
      const { machine = '', reason } = error.details;
      throw refused(
        machine,
        `${reason}; if that machine is gone, add --without ${sshHostOf(machine)}`,
      );
    });
  await requireNoMigration(run);
  const planned = await machines.each(async (link) => ({
    ...removalOf(await link.call('survey'), cluster, control),
    link,
  }));
  const missed = departed ? [] : hosts.filter((host) => !planned.some((one) => one.host === host));
  const following = departed ? null : await planSchedules(run, null);
  const notes = [
    missed.length > 0 &&
      `Warning: no agent of ${missed.join(', ')} was found. If such a machine is gone, run "quorumshift key revoke <machine>" for it.`,
    ...(following?.notes ?? []),
    receipt !== undefined &&
      `The records stay in the state directories, so give a later "migrate" the option --cluster ${cluster}.\nRevoke the agents’ credentials when no machine uses them.`,
  ].filter((note) => note !== false);
  // The first machine goes last, because a repeated command learns of the others from it.
  return {
    cluster,
    machines: planned.toReversed(),
    before,
    after: departed ? before : null,
    notes,
    schedules: following?.schedules ?? [],
    next: null,
  };
}

/** Asks Temporal, and the machines that are connected, whose records outlast a workflow. */
export async function requireNoMigration(run: Run): Promise<void> {
  const surveys = await run.machines.each((link) => link.call('survey'));
  const open = surveys
    .flatMap(({ records }) => records)
    .find(({ replica, phase }) => replica.cluster === run.cluster && phase !== null);
  const reason =
    (await runningRollout(run)) ??
    (open && `a migration is open ("quorumshift status ${replicaText(open.replica)}")`);
  if (reason !== undefined)
    throw refused(run.cluster, `${reason}; finalize it or roll it back first`);
}

type Fleet = Pick<Control, 'inventory' | 'keys'>;

export function removalOf(survey: Survey, cluster: string, fleet: Fleet): MachinePlan {
  const { files, config, agent, storageHost, receipts } = survey;
  const host = config?.host ?? survey.hostname;
  const members = Object.keys(config?.replicas ?? {}).flatMap((name) =>
    name.startsWith(`${cluster}/`) ? name.slice(cluster.length + 1) : [],
  );
  const unchanged = {
    files: [],
    agent: 'keep',
    storageHost: 'keep',
    user: agent?.user ?? '-',
    removed: cluster,
    former: [],
  } as const;
  const nothing = {
    host,
    members,
    renewed: [],
    change: unchanged,
    keys: [],
    actions: [],
    notes: [],
  };
  const receipt = receipts.find((one) => one.cluster === cluster);
  if (receipt === undefined) return nothing;
  const obeyed = survey.trusted.filter(({ role }) => role === 'orders');
  if (obeyed.length > 0 && !obeyed.some(({ key }) => fleet.keys.some((one) => one.key === key)))
    throw refused(
      host,
      'it takes its orders from another control plane; run the command on that one’s machine',
    );
  const changed = (path: string, text: string | null): FileChange[] =>
    (files[path] ?? null) === text
      ? []
      : [{ path, before: files[path] ?? null, text, mode: 0o644 }];
  const deleted = (...paths: string[]): FileChange[] =>
    paths.flatMap((path) => changed(path, null));
  const ofCluster = deleted(
    ...Object.keys(receipt.digests).filter((path) =>
      receipts.every((one) => one === receipt || !(path in one.digests)),
    ),
    ...secretNames.map((name) => secretPath(cluster, name)),
    receiptPath(cluster),
  );
  const copies = survey.records
    .flatMap(({ replica, kept = [] }) => (replica.cluster === cluster ? kept : []))
    .map((path) => `the kept copy ${path} stays (docs/operate/compaction.md)`);
  const whyKept = whyAgentStays(survey, cluster, fleet);
  if (whyKept !== null) {
    const edited =
      config === null ? [] : changed(configPath('agent'), withoutCluster(survey, cluster));
    const restarts = agent !== null && (agent.isActive || agent.isEnabled);
    // Beside an agent from `setup`, only the hooks may have used the program.
    const isUsed =
      agent?.isOurs !== false ||
      storageHost?.isOurs ||
      receipts.length > 1 ||
      files[commandPath] === commandText;
    return {
      ...nothing,
      change: {
        ...unchanged,
        files: [...edited, ...(isUsed ? [] : deleted(launcher)), ...ofCluster],
        agent: restarts ? 'restart' : 'keep',
      },
      actions: [`remove ${cluster} from the agent`],
      notes: [`the agent stays, because ${whyKept}`, ...copies],
    };
  }
  const removesHost = storageHost !== null && storageHost.isOurs && storageHost.isEmpty;
  const keepsHost = storageHost !== null && !removesHost;
  const keys = config?.signing?.keyDir ?? keyDir;
  const ofAgent = deleted(
    unitPath('agent'),
    configPath('agent'),
    environmentPath,
    signingKeyFile(keys),
    trustedKeysFile(keys),
    ...Object.keys(files).filter((path) => path.startsWith(`${temporalDirectory}/`)),
    ...(removesHost ? [unitPath('host'), configPath('host')] : []),
    ...(keepsHost && storageHost.isOurs
      ? []
      : [launcher, ...(files[commandPath] === commandText ? [commandPath] : [])]),
  );
  const own = fleet.keys.filter(
    ({ role, key, isRevoked }) => role === 'machine' && key === survey.key && !isRevoked,
  );
  return {
    ...nothing,
    change: {
      ...unchanged,
      files: [...ofAgent, ...ofCluster],
      agent: 'remove',
      storageHost: removesHost ? 'remove' : 'keep',
    },
    keys: own.map((key) => ({ ...key, isRevoked: true })),
    actions: [`remove the agent${removesHost ? ' and the storage host' : ''}`, 'revoke its key'],
    notes: keepsHost
      ? [
          `the storage host stays, because it ${storageHost.isOurs ? 'has replicas or does not answer' : 'was installed by hand'}`,
          ...copies,
        ]
      : copies,
  };
}

function whyAgentStays(
  { agent, config, receipts, records }: Survey,
  cluster: string,
  { inventory }: Fleet,
): string | null {
  if (agent?.isOurs === false) return 'it was installed by hand';
  const users = new Set([
    ...receipts.map((one) => one.cluster),
    ...Object.keys({ ...config?.clusters, ...config?.replicas }).map((name) =>
      name.replace(/\/.*/, ''),
    ),
    ...records.filter(({ phase }) => phase !== null).map(({ replica }) => replica.cluster),
    ...inventory.clusters
      .filter(({ members }) => members.some(({ host }) => host === config?.host))
      .map((one) => one.cluster),
  ]);
  users.delete(cluster);
  if (users.size > 0) return `it serves ${[...users].join(', ')}`;
  return Object.values(config?.hooks ?? {}).some((hook) => hook !== 'none')
    ? 'it has hooks for other replicas'
    : null;
}

/**
 * Removes the cluster from the agent's configuration. A root goes only if every other replica has a
 * receipt that says which roots it needs.
 */
function withoutCluster({ files, config, receipts, agent }: Survey, cluster: string): string {
  const text = files[configPath('agent')];
  const present = settingsIn(text);
  const entries = Object.entries(within(present['replicas'])).filter(
    ([name]) => !name.startsWith(`${cluster}/`),
  );
  const isKnown =
    agent?.isOurs === true &&
    entries.length > 0 &&
    entries.every(([name]) => receipts.some((one) => name.startsWith(`${one.cluster}/`)));
  const usersOf = (root: string): string[] =>
    receipts.flatMap((one) => (one.roots.includes(root) ? one.cluster : []));
  const roots = (config?.roots ?? []).filter(
    (root) => !isKnown || usersOf(root).join() !== cluster,
  );
  return withSettings(text, {
    ...present,
    ...(roots.length > 0 && { roots }),
    replicas: {
      ...Object.fromEntries(entries),
      ...receipts.find((one) => one.cluster === cluster)?.handWritten,
    },
  });
}
