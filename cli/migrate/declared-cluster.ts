/** Prepares a rollout from the user's inventory, policy, and agent configuration with its hooks. */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

import {
  readInventory,
  readPolicy,
  type DeclaredInventory,
} from '../../control/inventory/inventory-file.ts';
import { clusterRollouts } from '../../control/rollouts/rollout-input.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { readMovedFiles } from '../../install/init-files.ts';
import { portableFiles } from '../../install/wanted-files.ts';
import { home } from '../../remote/contract.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { identity } from '../connection/identity.ts';
import type { NewFile } from '../../install/cluster-files.ts';
import { textTable } from '../text/text-table.ts';
import { requireKnownNames, usage, type MigrateOptions } from './options.ts';

/** A migration that has not been confirmed. */
export interface Draft {
  readonly inventory: DeclaredInventory;
  readonly rollout: ClusterRollout;
  readonly hasWork: boolean;
  /** The command has just started servers, which may be unhealthy until then. */
  readonly recoversUntilMs?: number;
  readonly addresses: Readonly<Record<string, string>>;
  /** The agent's configuration and hooks, by machine. */
  readonly files: ReadonlyMap<string, readonly NewFile[]>;
  readonly description: string;
  /** Paragraphs for the operator, which follow the plan. */
  readonly notes: readonly string[];
}

export const aloneNote =
  'Without --ssh, only this server is migrated. Commands on two machines share no lock, and could\nstop two voters at once, so let this one finish before you start the next.';

export function draftOf(
  inventory: DeclaredInventory,
  policy: RolloutPolicy,
  { cluster, soak = policy.soakSeconds }: MigrateOptions,
): Pick<Draft, 'inventory' | 'rollout'> {
  const [rollout, other] = clusterRollouts(families, {
    inventory,
    policy: { ...policy, soakSeconds: soak },
    selection: cluster === undefined ? {} : { clusters: [cluster] },
    name: { rolloutId: `r-${randomUUID().slice(0, 8)}`, requestedBy: identity() },
  });
  if (rollout !== undefined && other === undefined) return { inventory, rollout };
  throw usage('the inventory has several clusters: choose one with --cluster');
}

export async function declaredCluster(options: MigrateOptions): Promise<Draft> {
  const { inventory: file, policy } = options;
  if (file === undefined || policy === undefined)
    throw usage('name a program, as in "migrate vault --to wal", or give --inventory and --policy');
  const inventory = await readInventory(families, file);
  const { rollout } = draftOf(inventory, await readPolicy(families, policy), options);
  const hosts = [...new Set(rollout.members.map(({ host }) => host))];
  requireKnownNames(options, hosts);
  if (hosts.length > 1 && options.ssh === undefined)
    throw usage(`the cluster has several machines: add --ssh <user>@${hosts[0]}`);
  const files = new Map<string, NewFile[]>();
  for (const host of hosts)
    files.set(host, await agentFiles(configFileOf(options, host, 'agent.json'), host, home));
  const rows = rollout.members.map(({ member, host, source, target }) => [
    member,
    host,
    instanceText(source),
    instanceText(target ?? source),
  ]);
  const description = textTable([['member', 'machine', 'source', 'target'], ...rows]);
  const addresses = Object.fromEntries(hosts.map((host) => [host, host]));
  return {
    inventory,
    rollout,
    hasWork: true,
    addresses,
    files,
    description,
    notes: options.ssh === undefined ? [aloneNote] : [],
  };
}

/** A machine's own file, or else the one beside the inventory, which need not exist. */
export function configFileOf(
  { inventory = '', agentConfig }: MigrateOptions,
  host: string,
  name: 'agent.json' | 'host.json',
): string {
  if (name === 'agent.json' && agentConfig !== undefined)
    return agentConfig.replaceAll('{host}', host);
  const own = join(dirname(inventory), 'machines', host, name);
  return existsSync(own) ? own : join(dirname(inventory), name);
}

/** @param directory of the scripts on the machine */
export async function agentFiles(
  file: string,
  host: string,
  directory: string,
): Promise<NewFile[]> {
  const files = portableFiles(await readMovedFiles(file, { host, directory }));
  return files.map((one) => ({ ...one, mode: one.mode & 0o700 }));
}
