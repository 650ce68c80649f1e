/** Finds every run that has no workflow: migrations by their machines, rollouts by the store. */
import pLimit from 'p-limit';

import type { OpenFleet } from '../../control/runs/open-rollouts.ts';
import { clusterWorkflowId, replicaWorkflowId, rolloutIdOf } from '../../core/ids.ts';
import { interruptionIn } from '../../core/view/interruption.ts';
import type { Orphans } from '../../schemas/http/orphans.ts';
import { findInterrupted, outermost, type InterruptedRun } from '../resume/find-interrupted.ts';
import { readSituation } from '../resume/read-situation.ts';
import { askingOnce, type RunSources } from '../resume/run-sources.ts';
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
  const sources = askingOnce(temporal);
  const bySubject = await partsOfInterrupted(sources, open?.fleets ?? []);
  const ofMembers = orphans.flatMap(({ replica, migrationId }) => {
    const [subject, id] = [clusterWorkflowId(replica.cluster), rolloutIdOf(migrationId)];
    return id === null || id === bySubject.get(subject)?.id ? [] : subject;
  });
  const others = (open?.subjects ?? []).filter((subject) => !bySubject.has(subject));
  const found = await pLimit(askedAtOnce).map(new Set([...others, ...ofMembers]), (workflowId) =>
    findInterrupted(sources, { workflowId }),
  );
  const runs = found.filter((run) => run !== null);
  for (const run of runs) bySubject.set(run.workflowId, run);
  const rollouts = new Map(runs.map(outermost).map((run) => [run.workflowId, run]));
  const listed = await pLimit(askedAtOnce).map([...rollouts.values()], (run) =>
    listing(sources, run),
  );
  const migrations = await pLimit(askedAtOnce).map(
    orphans,
    async ({ input: _input, ...orphan }) => {
      const { replica, migrationId, host } = orphan;
      const own = bySubject.get(clusterWorkflowId(replica.cluster));
      if (own?.id === rolloutIdOf(migrationId))
        return { ...orphan, rollout: outermost(own).workflowId };
      const run = await findInterrupted(sources, { workflowId: replicaWorkflowId(replica), host });
      return {
        ...orphan,
        rollout: null,
        ...(run && { situation: await readSituation(sources, run) }),
      };
    },
  );
  return { rollouts: listed.flat(), orphans: migrations, problems } as Orphans;
}

/** Each interrupted fleet, by the subjects of its clusters, which need no listing of their own. */
async function partsOfInterrupted(
  sources: RunSources,
  fleets: readonly OpenFleet[],
): Promise<Map<string, InterruptedRun>> {
  const found = await pLimit(askedAtOnce).map(fleets, async ({ subject, id, parts }) => {
    const run = await findInterrupted(sources, { workflowId: subject });
    const continuesThem = run !== null && run.id === id && run.cause !== 'abandoned';
    return continuesThem ? parts.map((part) => [part, run] as const) : [];
  });
  return new Map(found.flat());
}

/** A cluster that its running fleet continues unasked needs nobody. */
async function listing(sources: RunSources, run: InterruptedRun) {
  const { workflowId, id: rolloutId, cause } = run;
  const situation = await readSituation(sources, run);
  const { hold, next } = interruptionIn(situation, cause);
  return situation.next === null ? [] : [{ workflowId, rolloutId, cause, hold, next, situation }];
}
