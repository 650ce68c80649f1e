/** Finds the rollouts that were terminated or lost, which no workflow reports (OPS-14). */
import type { Notice } from '../../activities/contract.ts';
import { openRollouts } from '../../control/runs/recall-run.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { situationTexts } from '../../core/situation/sentences.ts';
import { findInterrupted, type InterruptedRun } from '../resume/find-interrupted.ts';
import { readSituation } from '../resume/read-situation.ts';
import type { RunSources } from '../resume/run-sources.ts';

/** A fleet stands for its clusters, of which it may have thousands. */
export async function lostRollouts(
  sources: RunSources,
  store: ControlStore,
): Promise<InterruptedRun[]> {
  const open = new Set((await openRollouts(store)).subjects);
  const lost: InterruptedRun[] = [];
  for (const workflowId of open) {
    const { fleet } = (await sources.recall({ subject: workflowId })) ?? {};
    if (fleet?.hasResult === false && open.has(fleetWorkflowId(fleet.name))) continue;
    const run = await findInterrupted(sources, { workflowId });
    if (run !== null && run.cause !== 'abandoned') lost.push(run);
  }
  return lost;
}

/** Notifies in the second round that finds a rollout, because a restart by hand takes a moment. */
export class LostRolloutWatch {
  #seen = new Map<string, 'found' | 'notified'>();

  async look(sources: RunSources, store: ControlStore): Promise<void> {
    const seen = new Map<string, 'found' | 'notified'>();
    for (const run of await lostRollouts(sources, store)) {
      // Other workers, and this one after a restart, arrive at the same id.
      const id = `${run.workflowId}/${run.id}/interrupted/${run.startedMs ?? 0}`;
      const before = this.#seen.get(id);
      if (before === 'found') await store.notices.put({ ...(await noticeOf(sources, run)), id });
      seen.set(id, before === undefined ? 'found' : 'notified');
    }
    this.#seen = seen;
  }
}

async function noticeOf(sources: RunSources, run: InterruptedRun): Promise<Notice> {
  const situation = await readSituation(sources, run);
  const advice = situation.next === null ? '' : ` Run "${situation.next.command}".`;
  const head = `The rollout ${run.id} of ${subjectText(run.workflowId)} is interrupted`;
  const text = `${head}: ${situationTexts(situation).join('; ')}.${advice}`;
  return { kind: 'failed', subject: run.workflowId, text };
}
