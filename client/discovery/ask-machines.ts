/** Asks agents for the replicas of their storage hosts. Every machine must answer (ROLL-8). */
import { randomUUID } from 'node:crypto';

import pLimit from 'p-limit';

import type { DiscoveredReplica } from '../../activities/contract.ts';
import { verifyPage } from '../../activities/members/signed-answers.ts';
import { fail } from '../../core/errors.ts';
import { MachineClient } from '../temporal/machine-client.ts';
import type { ClientOptions } from '../temporal/workflow-calls.ts';

export type FoundReplica = DiscoveredReplica & { readonly host: string };

const machinesAtOnce = 16;
const pageReplicas = 16;

/**
 * How long to wait for a machine. An agent waits for its storage host, and then up to 4 s for its
 * nodes.
 */
const waitMs = 15_000;

/**
 * Asks the machines for their replicas. With a key directory, only answers that their machines have
 * signed count.
 * @throws `discovery.no-answer`, `control.no-worker`, `key.unusable`
 */
export async function askMachines(
  options: ClientOptions,
  hosts: readonly string[],
): Promise<FoundReplica[]> {
  const answers = await pLimit(machinesAtOnce).map(hosts, (host) => askMachine(options, host));
  const problems = answers
    .map((answer, i) => (typeof answer === 'string' ? `\n  ${hosts[i]}: ${answer}` : ''))
    .join('');
  if (problems !== '') throw fail('discovery.no-answer', { problems });
  return answers.filter((answer) => typeof answer !== 'string').flat();
}

/** Asks one machine, page by page. @returns its replicas, or why they are unknown */
async function askMachine(
  { client, keyDir }: ClientOptions,
  host: string,
): Promise<FoundReplica[] | string> {
  const machines = new MachineClient(client);
  const discover = { challenge: randomUUID() };
  const found: FoundReplica[] = [];
  let after: string | null = null;
  do {
    const request: Parameters<MachineClient['replicaPage']>[0] = {
      host,
      after,
      limit: pageReplicas,
      discover,
    };
    const { answer, problem } = await machines.replicaPage(request, waitMs);
    if (answer === null) return problem;
    if (answer.discovered === undefined) return 'its agent is too old: upgrade it';
    const doubt = keyDir === undefined ? null : await verifyPage(keyDir, { host, request, answer });
    if (doubt !== null) return doubt;
    for (const replica of answer.discovered) found.push({ ...replica, host });
    after = answer.next;
  } while (after !== null);
  return found;
}
