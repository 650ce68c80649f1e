/** The exports of 0.12.0, which are now parts of a run's situation. @public */
import type { PlacedReplica } from '../../activities/contract.ts';
import type { Hold } from '../../core/migration/holds.ts';
import { situationOf, type Situation } from '../../core/situation/situation.ts';
import { interruptionIn, type Interruption } from '../../core/view/interruption.ts';
import type { InterruptedRun } from './find-interrupted.ts';
import { knownAnswers, readSituation } from './read-situation.ts';
import type { RunSources } from './run-sources.ts';

export * from './find-interrupted.ts';

const known = (run: InterruptedRun): Situation => situationOf(knownAnswers(run));

export function holdOf(run: InterruptedRun): Hold | null {
  return interruptionIn(known(run), run.cause).hold;
}

export function whyApproval(run: InterruptedRun): string | null {
  return known(run).approval;
}

export async function interruptionOf(
  sources: RunSources,
  run: InterruptedRun,
  replicas: readonly PlacedReplica[] = [],
): Promise<Interruption> {
  return interruptionIn(await readSituation(sources, run, { replicas }), run.cause);
}

export async function hasAbandonedMember(
  sources: RunSources,
  run: InterruptedRun,
): Promise<boolean> {
  const [, ...others] = (await readSituation(sources, run)).runs;
  return others.some(
    ({ subject, cause }) => subject.startsWith('replica/') && cause === 'abandoned',
  );
}
