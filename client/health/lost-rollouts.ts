/** Finds the runs that were terminated or lost, which no workflow reports (OPS-14). */
import type { Notice } from '../../activities/contract.ts';
import { openRollouts, unendedRuns } from '../../control/runs/open-rollouts.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { failedRescueText } from '../../core/migration/machine-notes.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { situationTexts } from '../../core/situation/sentences.ts';
import type { Situation } from '../../core/situation/situation.ts';
import { findInterrupted, type InterruptedRun } from '../resume/find-interrupted.ts';
import { readSituation } from '../resume/read-situation.ts';
import type { RunSources } from '../resume/run-sources.ts';

/**
 * Lists the interrupted rollouts. A fleet is listed in place of its clusters, of which it may have
 * thousands.
 */
export async function lostRollouts(
  sources: RunSources,
  store: ControlStore,
): Promise<InterruptedRun[]> {
  const { subjects, fleets } = await openRollouts(store);
  const parts = new Set(fleets.flatMap((fleet) => fleet.parts));
  return interruptedAmong(
    sources,
    subjects.filter((subject) => !parts.has(subject)),
  );
}

/**
 * Lists the interrupted single migrations. A member's migration is omitted, because its rollout
 * continues and reports it.
 */
async function lostMigrations(sources: RunSources, store: ControlStore): Promise<InterruptedRun[]> {
  const open = await unendedRuns(store, await store.audit.unendedMigrations());
  const subjects = open.flatMap(({ subject, isAbandoned }) => (isAbandoned ? [] : subject));
  return (await interruptedAmong(sources, subjects)).filter(({ above }) => above === null);
}

async function interruptedAmong(
  sources: RunSources,
  subjects: readonly string[],
): Promise<InterruptedRun[]> {
  const lost: InterruptedRun[] = [];
  for (const workflowId of subjects) {
    const run = await findInterrupted(sources, { workflowId });
    if (run !== null && run.cause !== 'abandoned') lost.push(run);
  }
  return lost;
}

/** `watched`: the run's notification was sent, and a rescue of one of its nodes may still fail. */
type Seen = 'found' | 'watched' | 'settled';

/**
 * Watches for lost runs. It notifies only in the second round that finds a run, because a restart
 * by hand takes a moment.
 */
export class LostRolloutWatch {
  #seen = new Map<string, Seen>();

  async look(sources: RunSources, store: ControlStore): Promise<void> {
    const seen = new Map<string, Seen>();
    const lost = [
      ...(await lostRollouts(sources, store)),
      ...(await lostMigrations(sources, store)),
    ];
    for (const run of lost) {
      // Other workers, and this worker after a restart, compute the same id.
      const id = `${run.workflowId}/${run.id}/interrupted/${run.startedMs ?? 0}`;
      const before = this.#seen.get(id);
      seen.set(id, before ?? 'found');
      if (before === undefined || before === 'settled') continue;
      const situation = await readSituation(sources, run);
      // A failed rescue gets a notification too, and so does the end of its retries (AVAIL-6).
      const failures = (situation.machines ?? []).flatMap(({ subject, failedRescue }) =>
        failedRescue ? [[subject, failedRescue] as const] : [],
      );
      const machines = (situation.machines ?? []).filter((one) => !one.failedRescue);
      if (before === 'found')
        await store.notices.put({ ...noticeOf(run, { ...situation, machines }), id });
      for (const [subject, failedRescue] of failures) {
        const suffix = `${subject}/${failedRescue.isRepeated ? 'repeated' : 'given-up'}`;
        const text = `${subjectText(subject)} is down, and ${failedRescueText(subjectText(subject), failedRescue)}.${adviceOf(situation)}`;
        await store.notices.put({ id: `${id}/${suffix}`, kind: 'failed', subject, text });
      }
      const mayFail = situation.down.length + situation.unchecked.length > 0;
      seen.set(id, mayFail ? 'watched' : 'settled');
    }
    this.#seen = seen;
  }
}

function adviceOf({ next }: Situation): string {
  return next === null ? '' : ` Run "${next.command}".`;
}

function noticeOf(run: InterruptedRun, situation: Situation): Notice {
  const kind = run.workflowId.startsWith('replica/') ? 'migration' : 'rollout';
  const head = `The ${kind} ${run.id} of ${subjectText(run.workflowId)} is interrupted`;
  const text = `${head}: ${situationTexts(situation).join('; ')}.${adviceOf(situation)}`;
  return { kind: 'failed', subject: run.workflowId, text };
}
