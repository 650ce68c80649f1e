/** Finds every run that has no workflow: migrations by their machines, rollouts by the store. */
import { clusterWorkflowId, rolloutIdOf } from '../../core/ids.ts';
import { resumeCommand } from '../../core/view/interruption.ts';
import type { Orphans } from '../../schemas/http/orphans.ts';
import { inParallel } from '../in-parallel.ts';
import {
  findInterrupted,
  holdOf,
  outermost,
  type InterruptedRun,
} from '../resume/interrupted-runs.ts';
import type { RunSources } from '../resume/run-sources.ts';
import { orphanedMigrations } from './orphaned-migrations.ts';
import { TemporalSources } from './temporal-sources.ts';
import type { ClientOptions } from './workflow-calls.ts';

const askedAtOnce = 16;

/**
 * @param hosts the machines to ask; by default those of the stored inventory
 * @returns null if neither the caller nor a store names anything to ask
 * @throws `control.no-worker`
 */
export async function orphanedRuns(
  options: ClientOptions,
  hosts?: readonly string[],
  alsoByDefault: readonly string[] = [],
): Promise<Orphans | null> {
  const temporal = new TemporalSources(options);
  const open = await temporal.openRollouts();
  const usual = [...new Set([...(open?.hosts ?? []), ...alsoByDefault])];
  if (hosts === undefined && usual.length + (open?.subjects.length ?? 0) === 0) return null;
  const { orphans, problems } = await orphanedMigrations(options, hosts ?? usual);
  const ofMembers = orphans
    .filter(({ migrationId }) => rolloutIdOf(migrationId) !== null)
    .map(({ replica }) => clusterWorkflowId(replica.cluster));
  const subjects = [...new Set([...(open?.subjects ?? []), ...ofMembers])];
  const sources = askingOnce(temporal);
  const found = await inParallel(subjects, askedAtOnce, (workflowId) =>
    findInterrupted(sources, { workflowId }),
  );
  const runs = found.filter((run) => run !== null);
  const rollouts = new Map(runs.map(outermost).map((run) => [run.workflowId, run]));
  return {
    // A running fleet starts its clusters again itself.
    rollouts: [...rollouts.values()].filter(({ parent }) => parent === null).map(listed),
    orphans: orphans.map(({ input: _input, ...orphan }) => {
      const { replica, migrationId } = orphan;
      const own = runs.find(
        ({ workflowId, id }) =>
          workflowId === clusterWorkflowId(replica.cluster) && id === rolloutIdOf(migrationId),
      );
      return { ...orphan, rollout: own === undefined ? null : continuerOf(own) };
    }),
    problems,
  };
}

function continuerOf(run: InterruptedRun): string {
  const { workflowId, parent } = outermost(run);
  return parent !== null && 'running' in parent ? parent.running : workflowId;
}

function listed(run: InterruptedRun): Orphans['rollouts'][number] {
  const { workflowId, id: rolloutId, cause } = run;
  return { workflowId, rolloutId, cause, hold: holdOf(run), next: resumeCommand(workflowId) };
}

/** Each cluster of a fleet asks the same about that fleet. */
function askingOnce(sources: RunSources): RunSources {
  const answers = new Map<string, Promise<unknown>>();
  const once = <Answer>(question: unknown, ask: () => Promise<Answer>): Promise<Answer> => {
    const key = JSON.stringify(question);
    if (!answers.has(key)) answers.set(key, ask());
    return answers.get(key) as Promise<Answer>;
  };
  return {
    latest: (workflowId) => once(workflowId, () => sources.latest(workflowId)),
    recall: (request) => once(request, () => sources.recall(request)),
    argumentOf: (workflowId) => sources.argumentOf(workflowId),
    records: (replicas, withInput) => sources.records(replicas, withInput),
  };
}
