/**
 * Adds to the overview what the runs' own screens show: each headline, and the progress. Only the
 * workflows know these, and they do not answer while the control worker is down. The overview
 * therefore never waits for them, and says so if none of them answers.
 */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import {
  runKey,
  type Overview,
  type OverviewRun,
  type RunKind,
} from '../../client/temporal/overview.ts';
import { hasControlWorker } from '../../client/temporal/recent-pollers.ts';
import { parseReplica } from '../../core/ids.ts';
import { clusterView } from '../../core/view/cluster-view.ts';
import { fleetView } from '../../core/view/fleet-view.ts';
import { headlineOf } from '../../core/view/headlines.ts';
import { replicaView } from '../../core/view/replica-view.ts';
import {
  clusterProgress,
  fleetProgress,
  replicaProgress,
  type RunProgress,
} from '../../core/view/run-progress.ts';
import type { RunView } from '../../core/view/run-view.ts';
import type { Clients } from '../context.ts';

/** The newest runs of each kind that are queried. A screen shows about as many. */
const mostAsked: Readonly<Record<RunKind, number>> = { fleet: 10, cluster: 12, replica: 10 };
const askedAtOnce = 8;

/** Between two rounds of queries. */
const pauseMs = 2_000;

/** An older answer is no longer shown, such as after a time without readers. */
const staleMs = 15_000;

interface Shown extends Pick<RunView, 'headline' | 'unanswered'> {
  readonly progress: (RunProgress & Pick<RunView, 'to'>) | null;
}

interface Answer extends Shown {
  /** What the list said when the run was asked. Once that changes, the list is the newer one. */
  readonly listed: string | null;
  readonly atMs: number;
}

type ShownRun = OverviewRun & Pick<Shown, 'headline' | 'progress'>;

export class OverviewViews {
  readonly #clients: Clients;
  readonly #temporal: Client;
  readonly #answers = new Map<string, Answer>();
  #hasWorker = true;
  #askedMs = -Infinity;
  #isAsking = false;

  constructor(clients: Clients, temporal: Client) {
    this.#clients = clients;
    this.#temporal = temporal;
  }

  addTo(overview: Overview): Overview & { runs: ShownRun[]; unanswered: string | null } {
    const nowMs = performance.now();
    for (const [key, { atMs }] of this.#answers)
      if (nowMs - atMs > staleMs) this.#answers.delete(key);
    if (!this.#isAsking && nowMs - this.#askedMs >= pauseMs) void this.#ask(overview.runs);
    const runs = overview.runs.map((run) => {
      const answer = this.#answers.get(runKey(run));
      const isCurrent = answer?.unanswered === null && answer.listed === run.state;
      const headline = isCurrent ? answer.headline : headlineOf(run.state ?? 'running');
      return { ...run, headline, progress: answer?.progress ?? null };
    });
    return { ...overview, runs, unanswered: this.#unanswered(overview.runs) };
  }

  /** Temporal lists a worker for more than a minute after its end, but a query fails at once. */
  #unanswered(runs: readonly OverviewRun[]): string | null {
    if (!this.#hasWorker) return 'no control worker is connected to Temporal';
    const answers = runs.flatMap((run) => this.#answers.get(runKey(run)) ?? []);
    const [newest] = answers;
    if (newest === undefined || answers.some(({ unanswered }) => unanswered === null)) return null;
    return `no workflow answers, and for the newest ${newest.unanswered}`;
  }

  async #ask(runs: readonly OverviewRun[]): Promise<void> {
    this.#isAsking = true;
    const asked = Object.entries(mostAsked).flatMap(([kind, most]) =>
      runs.filter((run) => run.kind === kind).slice(0, most),
    );
    // The list itself reports a Temporal server that is down.
    this.#hasWorker = await hasControlWorker(this.#temporal).catch(() => true);
    await pLimit(askedAtOnce).map(asked, async (run) => {
      // The run may have just gone.
      const shown = await this.#shownOf(run).catch(() => null);
      const known = { listed: run.state, atMs: performance.now() };
      if (shown === null) this.#answers.delete(runKey(run));
      else this.#answers.set(runKey(run), { ...shown, ...known });
    });
    this.#askedMs = performance.now();
    this.#isAsking = false;
  }

  async #shownOf({ kind, name }: OverviewRun): Promise<Shown> {
    const { fleets, clusters, migrations } = this.#clients;
    if (kind === 'fleet') return shownOf(fleetView(await fleets.status(name)), fleetProgress);
    if (kind === 'cluster')
      return shownOf(clusterView(await clusters.status(name)), clusterProgress);
    return shownOf(replicaView(await migrations.status(parseReplica(name))), replicaProgress);
  }
}

function shownOf<View extends RunView>(
  view: View,
  progressOf: (view: View) => RunProgress | null,
): Shown {
  const { headline, unanswered, to } = view;
  const progress = progressOf(view);
  return { headline, unanswered, progress: progress && { ...progress, to } };
}
