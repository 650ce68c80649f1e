/**
 * Repoints a stopped replica. If the disk that it leaves was wiped or not mounted at a reboot, no
 * fence stood there, and the node may run on an empty instance. A start would leave that process
 * alone, so it is stopped here, once its configuration leads elsewhere (CUT-14).
 */
import type { Side } from '../core/losses.ts';
import { lookAt } from '../storage/binding/fence-file.ts';
import { unlessFailing } from '../storage/binding/location-marker.ts';
import { resultsOf } from '../storage/binding/migration-history.ts';
import { ownPaths } from '../storage/binding/parking.ts';
import { hookStep } from './hook-step.ts';
import type { Step, StepBody } from './step.ts';

/** @param to as the record names the sides */
export function repoint(to: Side): StepBody {
  const from = to === 'source' ? 'target' : 'source';
  return async (step) => {
    const ending = await hookStep('repoint', to)(step);
    if (!(await isOpen(step, from))) return ending;
    await hookStep('stop', from)(step);
    const reason = `stopped once more, because ${step.guard.migration[from].uris.log} is not fenced`;
    return { ...ending, info: { ...ending.info, reason } };
  };
}

async function isOpen({ context, guard: { migration } }: Step, side: Side): Promise<boolean> {
  if (resultsOf(migration, 'fence').length === 0) return false;
  for (const path of ownPaths(context.families, migration[side].uris)) {
    if ((await unlessFailing(() => lookAt(context.files, path)))?.kind === 'directory') return true;
  }
  return false;
}
