/**
 * Adds each run's progress to the overview. Only the workflows know it, and they do not answer
 * while the control worker is down. The overview therefore never waits for them, and shows their
 * last answers.
 */
import pLimit from 'p-limit';

import type { Overview, OverviewRun, RunKind } from '../../client/temporal/overview.ts';
import { parseReplica } from '../../core/ids.ts';
import { clusterView } from '../../core/view/cluster-view.ts';
import { fleetView } from '../../core/view/fleet-view.ts';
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

/** After a time without readers, the last answers are no longer shown. */
const staleMs = 30_000;

type Progress = RunProgress & Pick<RunView, 'to'>;

export class OverviewProgress {
  readonly #clients: Clients;
  #known = new Map<string, Progress | null>();
  #answeredMs = -Infinity;
  #isAsking = false;

  constructor(clients: Clients) {
    this.#clients = clients;
  }

  addTo(overview: Overview) {
    const ageMs = performance.now() - this.#answeredMs;
    if (ageMs > staleMs) this.#known.clear();
    if (!this.#isAsking && ageMs >= pauseMs) void this.#ask(overview.runs);
    const runs = overview.runs.map((run) => ({
      ...run,
      progress: this.#known.get(keyOf(run)) ?? null,
    }));
    return { ...overview, runs };
  }

  async #ask(runs: readonly OverviewRun[]): Promise<void> {
    this.#isAsking = true;
    const asked = Object.entries(mostAsked).flatMap(([kind, most]) =>
      runs.filter((run) => run.kind === kind).slice(0, most),
    );
    // A run that has just gone, or an unreachable server, means no progress to show.
    const answers = await pLimit(askedAtOnce).map(asked, async (run) => {
      const progress = await this.#progressOf(run).catch(() => null);
      return [keyOf(run), progress] as const;
    });
    this.#known = new Map(answers);
    this.#answeredMs = performance.now();
    this.#isAsking = false;
  }

  async #progressOf({ kind, name }: OverviewRun): Promise<Progress | null> {
    const { fleets, clusters, migrations } = this.#clients;
    if (kind === 'fleet') return shown(fleetView(await fleets.status(name)), fleetProgress);
    if (kind === 'replica') {
      return shown(replicaView(await migrations.status(parseReplica(name))), replicaProgress);
    }
    const status = await clusters.ownStatus(name);
    return shown(clusterView({ run: 'running', status, migrations: [] }), clusterProgress);
  }
}

function shown<View extends RunView>(
  view: View,
  progressOf: (view: View) => RunProgress | null,
): Progress | null {
  const progress = progressOf(view);
  return progress && { ...progress, to: view.to };
}

function keyOf({ kind, name, id }: OverviewRun): string {
  return `${kind}/${name} ${id}`;
}
