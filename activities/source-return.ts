/**
 * The steps by which a stopped replica returns to its source. Each looks at the source first. If
 * that is damaged or gone, the step ends as `lost`, and `rollback-digest` decides anew (CUT-11).
 */
import { fail, hasCode } from '../core/errors.ts';
import { replicaText } from '../core/ids.ts';
import { firstValidation, recordedOutline } from '../storage/binding/migration-history.ts';
import { needsChoice } from '../storage/binding/needs-choice.ts';
import { ownPaths } from '../storage/binding/parking.ts';
import type { StepEnding } from '../storage/binding/step-guard.ts';
import { readFence } from '../storage/fence-text.ts';
import { expectedOutline, locationDoubt, stateDoubt } from './copy-findings.ts';
import { examineSource } from './examine-copies.ts';
import { emptySourceDoubt, inspect } from './step-locations.ts';
import type { Step, StepBody } from './step.ts';

/** Runs `body` if the source has been read completely, by this step or by `rollback-digest`. */
export function afterReadingSource(body: StepBody): StepBody {
  return async (step) => {
    const { results } = step.guard.migration;
    const isRead = results.some(({ did }) => did === 'rollback-digest');
    if (isRead || !wasCopied(step)) return body(step);
    const { fit, found } = await examineSource(step);
    return fit === 'proven' || fit === 'ahead' ? body(step) : sourceLost(step, found.join('. '));
  };
}

/** Runs `body` if a short read shows that the parked source has lost nothing. */
export function ifSourceIsWhole(body: StepBody): StepBody {
  return async (step) => {
    const inspection = inspect(step);
    let doubt = await locationDoubt(inspection, 'source');
    if (await isSourceClosed(step)) doubt ??= await damageOfSource(step);
    if (doubt !== null) return sourceLost(step, doubt);
    return body(step).catch((error: unknown) => {
      if (!hasCode(error, 'fence.unexpected') || !wasCopied(step)) throw error;
      return sourceLost(step, error.message);
    });
  };
}

/**
 * Runs `body` unless a node would start empty at the source's paths. The node may be running, so
 * the source is read only if a hook fails.
 */
export function ifSourceIsThere(body: StepBody): StepBody {
  return async (step) => {
    const doubt = await emptySourceDoubt(inspect(step));
    if (doubt !== null) return sourceLost(step, doubt);
    return body(step).catch(async (error: unknown) => {
      if (!hasCode(error, 'hook.failed') || !wasCopied(step)) throw error;
      const isClosed = await isSourceClosed(step);
      const damage = isClosed ? 'The source is not at its paths' : await damageOfSource(step);
      if (damage === null) throw error;
      return sourceLost(step, damage);
    });
  };
}

async function damageOfSource(step: Step): Promise<string | null> {
  if (!wasCopied(step)) return null;
  const inspection = inspect(step);
  const expected = await expectedOutline(inspection, 'source');
  return stateDoubt(inspection, { side: 'source', expected });
}

/** @throws `location.missing`, `migration.no-copy` if the migration has made no other copy */
async function sourceLost(step: Step, reason: string): Promise<StepEnding> {
  if (wasCopied(step)) return { outcome: 'lost', info: { reason: reason.slice(0, 500) } };
  const { replica } = step.guard.record;
  if ((await locationDoubt(inspect(step), 'source')) === null) {
    throw needsChoice({ replica, found: [reason], choices: [] });
  }
  throw fail('location.missing', { replica: replicaText(replica), found: reason });
}

/** Whether the migration has read the whole source once, and knows what it held. */
function wasCopied({ guard: { migration } }: Step): boolean {
  if (migration.mode !== 'stopped') return false;
  return recordedOutline(migration, 'source') !== null || firstValidation(migration) !== undefined;
}

/** Once all its fences are gone, a node may be writing to it. */
async function isSourceClosed({ context, guard }: Step): Promise<boolean> {
  const { files, families } = context;
  for (const path of ownPaths(families, guard.migration.source.uris)) {
    if ((await files.stat(path)) === null || (await readFence(files, path)) !== null) return true;
  }
  return false;
}
