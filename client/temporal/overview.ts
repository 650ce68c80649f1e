/**
 * Lists the runs in progress from Temporal's visibility, which lags by a few seconds. Only
 * workflows that wait for an operator are queried directly, for their reason.
 */
import { status as grpcStatus } from '@grpc/grpc-js';
import { isGrpcServiceError, type Client } from '@temporalio/client';
import pLimit from 'p-limit';

import type { RolloutWaiting, Waiting } from '../../workflows/messages.ts';
import { runPage, type Page, type Run } from './run-page.ts';
import { outcomeOfRun } from './run-query.ts';
import { WorkflowCalls } from './workflow-calls.ts';

/** The limit for each kind of run. Visibility returns no more in one page. */
const mostRuns = 1_000;

/** How many recently ended runs of each kind are listed. */
const mostEnded = 10;

/** How many workflows are queried for their reason. The others show only what they wait for. */
const mostAsked = 60;
const askedAtOnce = 8;

/**
 * How long the reason for a wait is cached. A reason is read again after this, or when the workflow
 * waits for something else.
 */
const reasonMs = 5_000;

/**
 * The ended runs are listed again after `changedMs` if the open runs have changed, and otherwise
 * after `unchangedMs`, because a short run may begin and end between two readings.
 */
const relistEnded = { changedMs: 4_000, unchangedMs: 20_000 };

const kinds = {
  fleet: { type: 'migrateFleet', query: 'fleetStatus', id: 'rolloutId', prefix: 'fleet/' },
  cluster: { type: 'migrateCluster', query: 'clusterStatus', id: 'rolloutId', prefix: 'cluster/' },
  replica: { type: 'migrateReplica', query: 'status', id: 'migrationId', prefix: 'replica/' },
} as const;

export type RunKind = keyof typeof kinds;

export const runKinds: readonly RunKind[] = ['fleet', 'cluster', 'replica'];

type WaitingKind = RolloutWaiting['kind'] | Waiting['kind'];

/** The reasons to wait that only an operator can resolve, the most urgent first. */
export const forPersons = [
  'failed',
  'budget',
  'held',
  'stopped',
  'host-unreachable',
  'approval',
  'wave-approval',
  'cancelled',
  'paused',
  'finalize',
] as const satisfies readonly WaitingKind[];

export interface OverviewRun {
  readonly kind: RunKind;
  /** The fleet, cluster or replica, such as `prod`, `kv`, `kv/n1`. */
  readonly name: string;
  /** The id of the rollout or migration. */
  readonly id: string | null;
  readonly startedAt: string;
  /** `waiting-<kind>`, or its stage; null where the namespace lacks the search attribute. */
  readonly state: string | null;
  /** The migration's phase. Only a replica has one. */
  readonly phase: string | null;
  /** The fleet that a cluster belongs to. */
  readonly fleet: string | null;
}

export interface OverviewWaiting {
  readonly kind: RunKind;
  readonly name: string;
  readonly waits: string;
  /** Why the run waits. Null if the workflow was not queried, or did not respond. */
  readonly reason: string | null;
  readonly remedy: string | null;
  readonly sinceMs: number | null;
}

export interface Overview {
  /** The runs that wait for an operator, the most urgent first. */
  readonly waiting: readonly OverviewWaiting[];
  /** The runs in progress. The members of a cluster rollout are not listed separately. */
  readonly runs: readonly OverviewRun[];
  /** Whether the list is complete. */
  readonly isWhole: boolean;
  readonly ended: readonly (Omit<OverviewRun, 'state' | 'phase' | 'fleet'> & {
    readonly run: Run['run'];
    readonly closedAt: string | null;
    /**
     * How the run has ended, such as `rolled-back`; null where the run has none, or did not report
     * it.
     */
    readonly outcome: string | null;
  })[];
}

type EndedRun = Omit<Overview['ended'][number], 'outcome'> & { readonly runId: string };

interface Reason {
  readonly state: string | null;
  readonly readMs: number;
  readonly waiting: RolloutWaiting | null;
}

export class OverviewReader {
  readonly #client: Client;
  readonly #calls: WorkflowCalls;
  #reasons = new Map<string, Reason>();
  /** The outcomes of the recently ended runs, by run id. */
  #outcomes = new Map<string, string>();
  /** The last list of ended runs, and the runs that were open then. */
  #lastEnded: { ended: Overview['ended']; open: string; readMs: number } | null = null;

  constructor(client: Client) {
    this.#client = client;
    this.#calls = new WorkflowCalls({ client, identity: 'overview' });
  }

  async read(): Promise<Overview> {
    const [fleets, clusters] = await Promise.all([this.#open('fleet'), this.#open('cluster')]);
    const rolledOut = new Set(clusters.runs.map(({ name }) => name));
    const replicas = await this.#open('replica', rolledOut);
    const alone = replicas.runs.filter(({ name }) => !rolledOut.has(clusterOf(name)));
    const runs = [...fleets.runs, ...clusters.runs, ...alone];
    const [waiting, ended] = await Promise.all([
      this.#waiting(runs),
      this.#endedSince(runs, rolledOut),
    ]);
    return {
      waiting,
      runs,
      isWhole: fleets.isWhole && clusters.isWhole && replicas.isWhole,
      ended: withoutContinued(ended, runs),
    };
  }

  async #endedSince(
    runs: readonly OverviewRun[],
    rolledOut: ReadonlySet<string>,
  ): Promise<Overview['ended']> {
    const open = runs.map(runKey).join();
    const [last, readMs] = [this.#lastEnded, performance.now()];
    const keptMs = last?.open === open ? relistEnded.unchangedMs : relistEnded.changedMs;
    if (last !== null && readMs - last.readMs < keptMs) return last.ended;
    const ended = await this.#endedLast(rolledOut);
    this.#lastEnded = { ended, open, readMs };
    return ended;
  }

  async #endedLast(rolledOut: ReadonlySet<string>): Promise<Overview['ended']> {
    const [fleets, clusters, replicas] = await Promise.all([
      this.#ended('fleet'),
      this.#ended('cluster'),
      this.#ended('replica', rolledOut),
    ]);
    const theirs = new Set([...rolledOut, ...clusters.map(({ name }) => name)]);
    const alone = replicas.filter(({ name }) => !theirs.has(clusterOf(name)));
    const last = [...fleets, ...clusters, ...alone]
      .toSorted((a, b) => order(b.closedAt ?? '', a.closedAt ?? ''))
      .slice(0, mostEnded);
    const outcomes = new Map<string, string>();
    const ended = last.map(async ({ runId, ...run }) => {
      const outcome = this.#outcomes.get(runId) ?? (await this.#outcomeOf({ ...run, runId }));
      if (outcome !== null) outcomes.set(runId, outcome);
      return { ...run, outcome };
    });
    const found = await Promise.all(ended);
    this.#outcomes = outcomes;
    return found;
  }

  async #outcomeOf({ kind, name, run, runId }: EndedRun): Promise<string | null> {
    if (run !== 'completed') return null;
    return outcomeOfRun(this.#client, { workflowId: `${kinds[kind].prefix}${name}`, runId });
  }

  async #open(
    kind: RunKind,
    rolledOut?: ReadonlySet<string>,
  ): Promise<{ runs: OverviewRun[]; isWhole: boolean }> {
    const { items, next } = await this.#page(kind, 'running', rolledOut);
    const runs = items.map((run) => ({
      ...named(kind, run),
      state: run.attribute('QuorumshiftState'),
      phase: kind === 'replica' ? run.attribute('QuorumshiftPhase') : null,
      fleet: kind === 'cluster' ? run.attribute('QuorumshiftFleet') : null,
    }));
    return { runs, isWhole: next === null };
  }

  async #ended(kind: RunKind, rolledOut?: ReadonlySet<string>): Promise<EndedRun[]> {
    const { items } = await this.#page(kind, 'closed', rolledOut);
    return items.map((run) => ({
      ...named(kind, run),
      run: run.run,
      closedAt: run.closedAt,
      runId: run.runId,
    }));
  }

  /** Omits the members of these clusters, because ten thousand of them would fill the page. */
  async #page(
    kind: RunKind,
    state: 'running' | 'closed',
    rolledOut: ReadonlySet<string> = new Set(),
  ): Promise<Page<Run>> {
    const { type, prefix } = kinds[kind];
    const limit = state === 'running' ? mostRuns : mostEnded;
    const page = { type, prefix, limit, cursor: null, state } as const;
    return runPage(this.#client, { ...page, notOf: [...rolledOut] }).catch((error: unknown) => {
      // Its namespace has no such search attribute.
      if (!isGrpcServiceError(error) || error.code !== grpcStatus.INVALID_ARGUMENT) throw error;
      return runPage(this.#client, page);
    });
  }

  async #waiting(runs: readonly OverviewRun[]): Promise<OverviewWaiting[]> {
    const held = new Set(runs.filter(isHeldFleet).map(({ name }) => name));
    const candidates = runs
      .filter(({ state }) => state === null || urgency(waitsOf(state)) !== -1)
      // A fleet that is on hold is reported once for all its clusters.
      .filter(({ state, fleet }) => !(state === 'waiting-paused' && held.has(fleet ?? '')))
      .toSorted((a, b) => urgency(waitsOf(a.state)) - urgency(waitsOf(b.state)));
    const asked = candidates.slice(0, mostAsked);
    const reasons = new Map<string, Reason>();
    const answers = await pLimit(askedAtOnce).map(asked, async (run) => {
      const key = `${run.kind}/${run.name}`;
      const reason = await this.#reasonOf(run, key);
      reasons.set(key, reason);
      return waitingOf(run, reason.waiting);
    });
    // Forget the runs that no longer wait.
    this.#reasons = reasons;
    const others = candidates.slice(mostAsked).map((run) => waitingOf(run, null));
    return [...answers, ...others]
      .filter(({ waits }) => urgency(waits) !== -1)
      .toSorted((a, b) => urgency(a.waits) - urgency(b.waits));
  }

  async #reasonOf({ kind, name, state }: OverviewRun, key: string): Promise<Reason> {
    const known = this.#reasons.get(key);
    const now = Date.now();
    if (known !== undefined && known.state === state && now - known.readMs < reasonMs) return known;
    const { prefix, query } = kinds[kind];
    const status = await this.#calls.query<{
      readonly waiting: RolloutWaiting | null;
      readonly attention?: RolloutWaiting;
    }>(`${prefix}${name}`, query);
    const { waiting = null, attention = waiting } = status ?? {};
    return {
      state,
      readMs: now,
      waiting: urgency(waiting?.kind ?? '') === -1 ? attention : waiting,
    };
  }
}

/** A run that a resume has continued has a closed workflow too, or several. */
function withoutContinued(
  ended: Overview['ended'],
  open: readonly OverviewRun[],
): Overview['ended'] {
  const later = new Set(open.map(runKey));
  return ended.filter((run) => !later.has(runKey(run)) && later.add(runKey(run)));
}

export function runKey({ kind, name, id }: Pick<OverviewRun, 'kind' | 'name' | 'id'>): string {
  return `${kind}/${name} ${id}`;
}

function named(kind: RunKind, run: Run) {
  const { prefix, id } = kinds[kind];
  const name = run.workflowId.slice(prefix.length);
  return { kind, name, id: run.memo(id), startedAt: run.startedAt };
}

function waitingOf({ kind, name, state }: OverviewRun, waiting: RolloutWaiting | null) {
  return {
    kind,
    name,
    // The workflow's own status is more current than visibility.
    waits: waiting?.kind ?? waitsOf(state),
    reason: waiting?.reason ?? null,
    remedy: waiting?.remedy ?? null,
    sinceMs: waiting?.sinceMs ?? null,
  };
}

function waitsOf(state: string | null): string {
  return state?.startsWith('waiting-') === true ? state.slice('waiting-'.length) : '';
}

function urgency(waits: string): number {
  return forPersons.findIndex((kind) => kind === waits);
}

function isHeldFleet({ kind, state }: OverviewRun): boolean {
  return kind === 'fleet' && (state === 'waiting-paused' || state === 'waiting-stopped');
}

function clusterOf(replica: string): string {
  return replica.split('/', 1)[0] ?? '';
}

function order(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
