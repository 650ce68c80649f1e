/** Finds the rollouts that have not ended, with a few calls to the store for each page of them. */
import { clusterWorkflowId } from '../../core/ids.ts';
import type { ControlStore } from '../store/control-store.ts';
import { pastActions, runPasts, type RunPast } from './run-past.ts';

export interface OpenFleet {
  readonly subject: string;
  readonly id: string;
  /**
   * The subjects of the fleet's open clusters that have no result. A resume of the fleet continues
   * these clusters.
   */
  readonly parts: readonly string[];
}

/** The store's data from which `orphans` starts its search. */
export interface OpenRollouts {
  /** The subjects whose newest rollout has not ended, and is not abandoned. */
  readonly subjects: readonly string[];
  /** The fleets among those subjects. */
  readonly fleets: readonly OpenFleet[];
  /** The machines of the stored inventory. */
  readonly hosts: readonly string[];
}

const pageSubjects = 100;

export async function openRollouts(store: ControlStore): Promise<OpenRollouts> {
  const open = await unendedRuns(store, await rolloutSubjects(store));
  const ids = new Map(open.flatMap((run) => (run.isAbandoned ? [] : [[run.subject, run.id]])));
  const fleets: OpenFleet[] = [];
  for (const [subject, id] of ids)
    if (subject.startsWith('fleet/'))
      fleets.push({ subject, id, parts: await partsOf(store, { subject, id }, ids) });
  const { clusters = [] } = (await store.inventories.current())?.inventory ?? {};
  const hosts = new Set(clusters.flatMap(({ members }) => members.map(({ host }) => host)));
  return { subjects: [...ids.keys()], fleets, hosts: [...hosts] };
}

export async function rolloutSubjects({ runs }: ControlStore): Promise<string[]> {
  return (await runs.subjects()).filter((subject) => !subject.startsWith('replica/'));
}

/** The newest run of each subject, unless that run has ended. An abandoned run counts as open. */
export async function unendedRuns(
  { audit }: ControlStore,
  all: readonly string[],
): Promise<(RunPast & { readonly subject: string })[]> {
  const found = [];
  for (let from = 0; from < all.length; from += pageSubjects) {
    const subjects = all.slice(from, from + pageSubjects);
    const lines = await audit.latestOfEach({ subjects, actions: pastActions });
    for (const [i, subject] of subjects.entries()) {
      const [past] = runPasts(lines[i] ?? []);
      if (past?.endedMs === null) found.push({ ...past, subject });
    }
  }
  return found;
}

/** @param ids the ids of the open rollouts, by subject */
async function partsOf(
  { runs, rollouts }: ControlStore,
  { subject, id }: Omit<OpenFleet, 'parts'>,
  ids: ReadonlyMap<string, string>,
): Promise<string[]> {
  const clusters = (await runs.withId(id)).flatMap(({ subject: own, run }) =>
    run?.kind === 'cluster' && run.coordinator === subject && ids.get(own) === id
      ? run.input.cluster
      : [],
  );
  const fleet = subject.slice('fleet/'.length);
  const results = await rollouts.results({ fleet, rolloutId: id, clusters });
  const ended = new Set(results.map(({ cluster }) => cluster));
  return clusters.filter((cluster) => !ended.has(cluster)).map(clusterWorkflowId);
}
