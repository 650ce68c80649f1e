/**
 * Queries agents about their machines, all at once, and changes nothing. Callers limit how many.
 */
import { proxyActivities } from '@temporalio/workflow';

import type {
  ControlActivities,
  JournalPage,
  LatencyRequest,
  ListJournalRequest,
  ListProofsRequest,
  ListReplicasRequest,
  MachineAnswer,
  PingAnswer,
  ProofPage,
  ProofPart,
  ReadProofRequest,
  ReplicaLatency,
  ReplicaPage,
} from '../../activities/contract.ts';
import { contractVersion, hostControlTaskQueue } from '../../core/ids.ts';
import { askAgent } from '../shared/agent-calls.ts';
import { failureOf } from '../shared/failures.ts';

/** An agent that is running answers in milliseconds. */
const patienceMs = 5_000;

/** A request without the common fields, plus the machine to query. */
type On<Request> = Omit<Request, 'contractVersion'> & { readonly host: string };

/** A machine's answer, or why there is none. */
export type Asked<Answer> = { readonly host: string } & (
  | { readonly answer: Answer; readonly problem: null }
  | { readonly answer: null; readonly problem: string }
);

interface Machines {
  readonly hosts: readonly string[];
  /** How long each agent has, if not the usual time. */
  readonly waitMs?: number;
}

/** Asks only who answers. */
export type PingMachines = (
  given: Machines & { readonly isPing: true },
) => Promise<Asked<PingAnswer>[]>;

export function readMachines(given: Parameters<PingMachines>[0]): ReturnType<PingMachines>;
export function readMachines(given: Machines): Promise<Asked<MachineAnswer>[]>;
export function readMachines(
  given: Machines & { readonly isPing?: true },
): Promise<Asked<PingAnswer>[]> {
  const { hosts, isPing, waitMs } = given;
  return askAll(hosts, (host) => callsOf(host, waitMs)[isPing ? 'ping' : 'readMachine'](), waitMs);
}

/** A page of each machine's replicas. */
export function listMachineReplicas(given: {
  readonly pages: readonly On<ListReplicasRequest>[];
  readonly waitMs?: number;
}): Promise<Asked<ReplicaPage>[]> {
  const byHost = new Map(given.pages.map(({ host, ...page }) => [host, page]));
  const ask = (host: string): Promise<ReplicaPage> => {
    const { after = null, limit = 1, withInputs = false, ...more } = byHost.get(host) ?? {};
    const request = { contractVersion, after, limit, withInputs, ...more };
    return callsOf(host, given.waitMs).listReplicas(request);
  };
  return askAll([...byHost.keys()], ask, given.waitMs);
}

/** The proofs of one replica, from the machine that stores it. */
export function listReplicaProofs({
  host,
  ...page
}: On<ListProofsRequest>): Promise<Asked<ProofPage>[]> {
  return askAll([host], () => callsOf(host).listProofs({ contractVersion, ...page }));
}

export function readReplicaProof({
  host,
  ...part
}: On<ReadProofRequest>): Promise<Asked<{ readonly part: ProofPart | null }>[]> {
  return askAll([host], async () => ({
    part: await callsOf(host).readProof({ contractVersion, ...part }),
  }));
}

export function listReplicaJournal({
  host,
  ...page
}: On<ListJournalRequest>): Promise<Asked<JournalPage>[]> {
  return askAll([host], () => callsOf(host).listJournal({ contractVersion, ...page }));
}

/** Null where no storage host serves the replica. */
export function readReplicaLatency({
  host,
  ...replica
}: On<LatencyRequest>): Promise<Asked<{ readonly latency: ReplicaLatency | null }>[]> {
  return askAll([host], async () => ({
    latency: await callsOf(host).readLatency({ contractVersion, ...replica }),
  }));
}

function callsOf(host: string, waitMs = patienceMs) {
  return proxyActivities<ControlActivities>({
    ...askAgent,
    scheduleToCloseTimeout: waitMs,
    startToCloseTimeout: waitMs,
    taskQueue: hostControlTaskQueue(host),
  });
}

function askAll<Answer>(
  hosts: readonly string[],
  ask: (host: string) => Promise<Answer>,
  waitMs = patienceMs,
): Promise<Asked<Answer>[]> {
  return Promise.all(
    hosts.map(async (host): Promise<Asked<Answer>> => {
      try {
        return { host, answer: await ask(host), problem: null };
      } catch (error) {
        const { kind, reason } = failureOf(error);
        const isAway = kind === 'agent-away';
        const problem = isAway ? `its agent did not answer within ${waitMs / 1000} s` : reason;
        return { host, answer: null, problem };
      }
    }),
  );
}
