/** Queries the agents of many machines, a bounded number at once. Changes nothing. */
import { randomUUID } from 'node:crypto';

import { status } from '@grpc/grpc-js';
import {
  isGrpcServiceError,
  TimeoutFailure,
  WorkflowFailedError,
  type Client,
} from '@temporalio/client';
import pLimit from 'p-limit';

import type {
  HostedReplica,
  JournalPage,
  ListJournalRequest,
  ListProofsRequest,
  MachineAnswer,
  ProofPage,
  ProofPart,
  ReplicaLatency,
  ReplicaPage,
} from '../../activities/contract.ts';
import { fail, hasCode } from '../../core/errors.ts';
import {
  controlTaskQueue,
  hostControlTaskQueue,
  polledBy,
  replicaText,
  type ReplicaName,
} from '../../core/ids.ts';
import {
  agentsText,
  callsPerRound,
  rollCall,
  type AnsweringAgent,
} from '../../core/migration/clone-detection.ts';
import type {
  Asked,
  listMachineReplicas,
  listReplicaJournal,
  listReplicaProofs,
  PingMachines,
  readMachines,
  readReplicaLatency,
  readReplicaProof,
} from '../../workflows/questions/read-machines.ts';
import { recentPollers } from './recent-pollers.ts';

/** How many machines one workflow queries at once. */
const atOnce = 16;

/** How many workflows run at once. */
const groupsAtOnce = 32;

/**
 * Concurrent calls to the server. It has the queue of a running agent in memory. For a machine that
 * has never connected, it first creates the queue, which takes about 40 ms and delays other calls.
 */
const callsAtOnce = 2_000;

/**
 * How long to wait for a queue's pollers. It is longer than the server needs for a queue that is in
 * memory, even among this many other calls.
 */
const knownWithinMs = 10_000;

/**
 * How long to wait for the machines' answers. Each agent has 5 s; the rest is the control worker's.
 */
const patienceMs = 20_000;

/** How long an agent can take on a machine whose disk or processors are saturated. */
const busyMs = 30_000;

/** The number of replicas in a page. Each takes some 400 bytes. */
const pageReplicas = 40;

/** The number of replicas in a page that has their inputs. Each takes a few kB. */
const pageInputs = 10;

type PageRequest = Parameters<typeof listMachineReplicas>[0]['pages'][number];

export interface DuplicateAgents {
  readonly host: string;
  readonly agents: readonly AnsweringAgent[];
}

export class MachineClient {
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /**
   * Asks each machine's agent about itself, and returns the answers in the order of `hosts`.
   * @throws `control.no-worker`
   */
  machines(hosts: readonly string[]): Promise<Asked<MachineAnswer>[]> {
    return this.#inGroups(hosts, (some) =>
      this.#run<typeof readMachines>('readMachines', { hosts: some }),
    );
  }

  /**
   * Asks each agent about itself, like {@link machines}, but gives more time to an agent that polls
   * for work and has not answered.
   */
  async machinesPatiently(hosts: readonly string[]): Promise<Asked<MachineAnswer>[]> {
    const asked = await this.machines(hosts);
    const silent = asked.filter(({ answer }) => answer === null).map(({ host }) => host);
    const listed = await pLimit(callsAtOnce).map(silent, (host) => this.#listedAgents(host));
    const again = await this.#inGroups(
      silent.filter((_host, i) => (listed[i] ?? 0) > 0),
      (some) =>
        this.#run<typeof readMachines>('readMachines', { hosts: some, waitMs: busyMs }, busyMs),
    );
    return asked.map((first) => again.find(({ host }) => host === first.host) ?? first);
  }

  /**
   * Refuses while two agents respond for one of the machines. A machine without an agent passes.
   * @param action for the message: `start the rollout of cluster kv`
   * @throws `agent.duplicate`
   */
  async requireOneAgent(hosts: readonly string[], action: string): Promise<void> {
    const [first] = await this.duplicateAgents(hosts);
    if (first === undefined) return;
    throw fail('agent.duplicate', { action, host: first.host, agents: agentsText(first.agents) });
  }

  /**
   * Finds the machines for which several agents answer. Temporal's list of pollers also has agents
   * that are gone, so that list only selects the machines whose agents are queried.
   */
  async duplicateAgents(hosts: readonly string[]): Promise<DuplicateAgents[]> {
    const distinct = [...new Set(hosts)];
    const listed = await pLimit(callsAtOnce).map(distinct, (host) => this.#listedAgents(host));
    const suspects = distinct.filter((_host, i) => (listed[i] ?? 0) > 1);
    const found = await pLimit(groupsAtOnce).map(suspects, async (host) => ({
      host,
      agents: await rollCall(() => this.#round(host)),
    }));
    return found.filter(({ agents }) => agents.length > 1);
  }

  /**
   * Counts the agents that Temporal lists for a machine; 0 if the server does not report them. A
   * migration detects a second agent by itself.
   */
  async #listedAgents(host: string): Promise<number> {
    const pollers = await this.#pollers(host).catch(() => []);
    return new Set(pollers.map(polledBy).filter((agent) => agent !== null)).size;
  }

  async #round(host: string): Promise<AnsweringAgent[]> {
    const hosts = Array.from({ length: callsPerRound }, () => host);
    try {
      const asked = await this.#run<PingMachines>('readMachines', { hosts, isPing: true });
      return asked.flatMap(({ answer }) => answer ?? []);
    } catch (error) {
      // A migration may be started while no control worker runs.
      if (hasCode(error, 'control.no-worker')) return [];
      throw error;
    }
  }

  #pollers(host: string): Promise<string[]> {
    const queue = { name: hostControlTaskQueue(host), kind: 'activity' } as const;
    const until = Date.now() + knownWithinMs;
    return this.#client.withDeadline(until, () => recentPollers(this.#client, queue));
  }

  /** All replicas of each machine, in the order of `hosts`. @throws `control.no-worker` */
  replicas(
    hosts: readonly string[],
    { withInputs = false } = {},
  ): Promise<Asked<readonly HostedReplica[]>[]> {
    const page = { withInputs, limit: withInputs ? pageInputs : pageReplicas };
    return this.#inGroups(hosts, (some) => this.#replicasOf(some, page));
  }

  /** Reads one page of a machine's replicas. @throws `control.no-worker` */
  async replicaPage(request: PageRequest, waitMs: number): Promise<Asked<ReplicaPage>> {
    const { host } = request;
    const [asked] = await this.#run<typeof listMachineReplicas>(
      'listMachineReplicas',
      { pages: [request], waitMs },
      waitMs,
    );
    return asked ?? { host, answer: null, problem: 'it was not asked' };
  }

  /**
   * Proofs and reports of a replica, the newest first.
   * @throws `control.no-worker`, `agent.unreachable`
   */
  async proofs(
    host: string,
    request: Omit<ListProofsRequest, 'contractVersion'>,
  ): Promise<ProofPage> {
    const given = { host, ...request };
    const [asked] = await this.#run<typeof listReplicaProofs>('listReplicaProofs', given);
    return answerOf(asked, host);
  }

  /**
   * The bytes of a proof or report.
   * @throws `control.no-worker`, `agent.unreachable`, `proof.not-found`
   */
  async proof(host: string, replica: ReplicaName, file: string): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (let from: number | null = 0; from !== null;) {
      const part = await this.#partOf({ host, replica, file, from });
      if (part === null) {
        throw fail('proof.not-found', { file, replica: replicaText(replica), host });
      }
      parts.push(Buffer.from(part.base64, 'base64'));
      from = part.next;
    }
    return Buffer.concat(parts);
  }

  /**
   * Reads a page of a replica's journal, the newest lines first.
   * @throws `control.no-worker`, `agent.unreachable`
   */
  async journal(
    host: string,
    request: Omit<ListJournalRequest, 'contractVersion'>,
  ): Promise<JournalPage> {
    const given = { host, ...request };
    const [asked] = await this.#run<typeof listReplicaJournal>('listReplicaJournal', given);
    return answerOf(asked, host);
  }

  /**
   * The storage host's measurements of the last minute; null if no storage host serves the replica.
   * @throws `control.no-worker`, `agent.unreachable`
   */
  async latency(host: string, replica: ReplicaName): Promise<ReplicaLatency | null> {
    const given = { host, replica };
    const [asked] = await this.#run<typeof readReplicaLatency>('readReplicaLatency', given);
    return answerOf(asked, host).latency;
  }

  async #partOf(given: Parameters<typeof readReplicaProof>[0]): Promise<ProofPart | null> {
    const [asked] = await this.#run<typeof readReplicaProof>('readReplicaProof', given);
    return answerOf(asked, given.host).part;
  }

  /**
   * Asks the machines in groups, and returns the answers in the order of `hosts`. With many
   * machines, does not wait for those that have no agent.
   */
  async #inGroups<Answer>(
    hosts: readonly string[],
    ask: (some: readonly string[]) => Promise<readonly Asked<Answer>[]>,
  ): Promise<Asked<Answer>[]> {
    const absences = hosts.length <= atOnce ? [] : await this.#absences(hosts);
    const served = hosts.filter((_host, i) => (absences[i] ?? null) === null);
    const groups = Array.from({ length: Math.ceil(served.length / atOnce) }, (_, i) =>
      served.slice(i * atOnce, (i + 1) * atOnce),
    );
    const asked = (await pLimit(groupsAtOnce).map(groups, ask)).flat();
    const answers = new Map(asked.map((answer) => [answer.host, answer]));
    return hosts.map((host, i) => {
      const problem = absences[i] ?? 'it was not asked';
      return answers.get(host) ?? { host, answer: null, problem };
    });
  }

  /** For each machine, why its agent need not be queried; null if the agent may respond. */
  #absences(hosts: readonly string[]): Promise<(string | null)[]> {
    return pLimit(callsAtOnce).map(hosts, async (host) => {
      try {
        const isThere = (await this.#pollers(host)).length > 0;
        return isThere ? null : 'its agent did not answer: it is not connected to Temporal';
      } catch (error) {
        const isLate = isGrpcServiceError(error) && error.code === status.DEADLINE_EXCEEDED;
        const seconds = knownWithinMs / 1000;
        // If the server refuses the call, the agent itself is queried.
        return isLate ? `Temporal did not find its agent within ${seconds} s` : null;
      }
    });
  }

  async #replicasOf(
    hosts: readonly string[],
    page: Omit<PageRequest, 'host' | 'after'>,
  ): Promise<Asked<readonly HostedReplica[]>[]> {
    const found = new Map<string, HostedReplica[]>(hosts.map((host) => [host, []]));
    const problems = new Map<string, string>();
    let open: PageRequest[] = hosts.map((host) => ({ host, after: null, ...page }));
    while (open.length > 0) {
      const asked: Asked<ReplicaPage>[] = await this.#run<typeof listMachineReplicas>(
        'listMachineReplicas',
        { pages: open },
      );
      open = [];
      for (const { host, answer, problem } of asked) {
        if (answer === null) problems.set(host, problem);
        else found.get(host)?.push(...answer.replicas);
        const after = answer?.next ?? null;
        if (after !== null) open.push({ host, after, ...page });
      }
    }
    return hosts.map((host): Asked<readonly HostedReplica[]> => {
      const problem = problems.get(host);
      if (problem !== undefined) return { host, answer: null, problem };
      return { host, answer: found.get(host) ?? [], problem: null };
    });
  }

  async #run<Workflow extends (given: never) => Promise<unknown>>(
    type: string,
    given: Parameters<Workflow>[0],
    moreMs = 0,
  ): Promise<Awaited<ReturnType<Workflow>>> {
    try {
      const result: unknown = await this.#client.workflow.execute(type, {
        workflowId: `ask/${randomUUID()}`,
        taskQueue: controlTaskQueue,
        args: [given],
        workflowExecutionTimeout: patienceMs + moreMs,
      });
      return result as Awaited<ReturnType<Workflow>>;
    } catch (error) {
      const timedOut =
        error instanceof WorkflowFailedError && error.cause instanceof TimeoutFailure;
      if (!timedOut) throw error;
      const details = { action: 'ask the agents', waitedMs: patienceMs };
      throw fail('control.no-worker', details, { cause: error });
    }
  }
}

/** Returns a machine's answer. @throws `agent.unreachable` */
function answerOf<Answer>(asked: Asked<Answer> | undefined, host: string): Answer {
  if (asked !== undefined && asked.problem === null) return asked.answer;
  throw fail('agent.unreachable', { host, reason: asked?.problem ?? 'it was not asked' });
}
