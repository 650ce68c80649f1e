/** Explains that no agent serves a machine, which is most often a mistyped name. */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import { hostControlTaskQueue } from '../../core/ids.ts';
import { recentPollers } from './recent-pollers.ts';
import { runPage } from './run-page.ts';

/** How many other machines are checked, and how many migrations are read for their names. */
const mostMachines = 20;
const mostRuns = 100;

/**
 * Explains that a machine has no agent, and names the machines that have one. Temporal cannot list
 * its task queues, so the other machines are those of recent migrations and those that the caller
 * knows of.
 * @returns null if the machine has an agent, or the server does not say
 */
export async function missingAgent(
  client: Client,
  host: string,
  knownHosts: () => Promise<readonly string[]> = async () => [],
): Promise<string | null> {
  if ((await isConnected(client, host)) !== false) return null;
  const all = new Set([...(await knownHosts()), ...(await recentHosts(client))]);
  const others = [...all].filter((name) => name !== host).slice(0, mostMachines);
  const connected = await pLimit(mostMachines).map(others, (name) => isConnected(client, name));
  const names = others.filter((_name, i) => connected[i] === true).toSorted();
  const missing = `no agent named ${host} is connected to Temporal`;
  return names.length === 0
    ? missing
    : `${missing}; connected machines include ${names.join(', ')}`;
}

/**
 * Whether an agent has recently polled for the machine. Null if the server does not report that.
 */
export function isConnected(client: Client, host: string): Promise<boolean | null> {
  return recentPollers(client, { name: hostControlTaskQueue(host), kind: 'activity' }).then(
    (pollers) => pollers.length > 0,
    () => null,
  );
}

async function recentHosts(client: Client): Promise<string[]> {
  const runs = { type: 'migrateReplica', prefix: 'replica/', limit: mostRuns, cursor: null };
  const { items } = await runPage(client, runs);
  return items.flatMap(({ attribute }) => attribute('QuorumshiftHost') ?? []);
}
