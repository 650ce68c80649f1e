/** Judges a stop and a start by their effect, and not by their hooks (SITE-13, SITE-14). */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { copiesOf, type CopyName } from '../../storage/binding/migration/copies.ts';
import { hookOn } from '../hooks/hook-step.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import type { NodeOnStorage, Stray } from './site.ts';

/**
 * Runs the `stop` hook, and waits until the server's process has ended.
 * @throws `site.still-running`
 */
export function supervisedStop(on: CopyName): StepBody {
  return async (step) => {
    const survivor = await step.context.sites?.supervision?.beforeStop(nodeOf(step, on));
    const ending = await hookOn('stop', on)(step);
    refuseStray(step, await survivor?.(step.attempt.signal));
    return ending;
  };
}

/**
 * Runs the `start` or `probe` hook. A probe passes only if the unit is active, and has started the
 * server. Either hook is cut short if the unit restarts in a loop.
 * @throws `site.still-running`, `hook.failed`
 */
export function supervisedStart(hook: 'start' | 'probe', on: CopyName): StepBody {
  return async (step) => {
    const { context, guard, attempt, request } = step;
    const supervision = context.sites?.supervision;
    if (supervision === undefined) return hookOn(hook, on)(step);
    const node = nodeOf(step, on);
    const failure = (actual: string) =>
      fail('hook.failed', { hook, replica: replicaText(request.replica), actual });
    // The unit would start a second server. Only a rollback can follow a stop that has failed.
    if (hook === 'start' && guard.migration.rollback !== null)
      refuseStray(step, await supervision.stray(node));
    const watch = new AbortController();
    const signal = AbortSignal.any([attempt.signal, watch.signal]);
    supervision.untilLooping(node, signal).then(
      (actual) => watch.abort(failure(actual)),
      () => {},
    );
    try {
      const ending = await hookOn(hook, on)({ ...step, attempt: { ...attempt, signal } });
      if (hook === 'start') return ending;
      refuseStray(step, await supervision.stray(node));
      const state = await supervision.untilActive(node, signal);
      if (state !== null) throw failure(`its unit does not stay active: ${state}`);
      return ending;
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      watch.abort();
    }
  };
}

function nodeOf({ guard: { migration } }: Step, on: CopyName): NodeOnStorage {
  return { replica: migration.input.replica, uris: copiesOf(migration)[on].uris };
}

function refuseStray({ request }: Step, stray: Stray | null = null): void {
  if (stray !== null)
    throw fail('site.still-running', { replica: replicaText(request.replica), ...stray });
}
