/** Preflight: refuses a migration that would leave its node short of room (SPACE-4). */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import { isAllowed, overrideText, type SiteTerms } from '../../core/migration/overrides.ts';
import {
  afterTrim,
  fitsCopy,
  neededBytes,
  shortage,
  type SpaceBudget,
} from '../../core/migration/space-budget.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { isErrno, removeTree } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { isOutOfSpace } from '../../storage/files/system-errors.ts';
import { noHolesText, trimmingOf } from '../../storage/trimming.ts';
import type { AgentContext } from '../agent-context.ts';
import { Obstacle, type Check } from '../preflight/findings.ts';
import { measureBudget, type Copied } from './measure-budget.ts';

/** About what the fences and markers take, which come before a trim. */
const fenceBytes = 32 * 1024;

export async function checkBudget(
  context: AgentContext,
  { terms, ...copied }: Copied & { readonly terms: SiteTerms },
  check: Check,
): Promise<void> {
  const budget = await measureBudget(context, copied);
  await check('free space', `at least ${bytesText(neededBytes(budget))}`, async () => {
    const found = shortage(budget);
    if (found === null) return bytesText(budget.freeBytes);
    const helps = shortage(afterTrim(budget)) === null;
    const { bytes, obstacle } = helps
      ? await judgeTrim(context, copied, budget)
      : { bytes: 0, obstacle: null };
    const gain = `about ${bytesText(bytes)}`;
    const mayTrim = helps && obstacle === null;
    if (mayTrim && isAllowed(terms, 'trim-source')) {
      const warning = `${bytesText(budget.freeBytes)} is free, so the source is trimmed while its node is stopped, which frees ${gain}`;
      return { warning, remedy: 'take a snapshot of the cluster first' };
    }
    const wasAccepted = terms.budgetsSpace !== true && fitsCopy(budget);
    if (wasAccepted || isAllowed(terms, 'low-space'))
      return { warning: found, remedy: 'free some space' };
    const otherwise = `free some space in ${copied.disk.path}, ${overrideText('low-space')}`;
    if (!mayTrim)
      throw new Obstacle(obstacle === null ? found : `${found}; ${obstacle}`, otherwise);
    const trim = `add "--allow trim-source", which frees ${gain} of unused pages in the source and keeps the rollback`;
    throw new Obstacle(found, `${trim}; or ${otherwise}`, 'trim-source');
  });
}

/** Predicts what a trim really frees, and says why if that is not enough. */
async function judgeTrim(
  { files, families }: AgentContext,
  copied: Copied,
  budget: SpaceBudget,
): Promise<{ readonly bytes: number; readonly obstacle: string | null }> {
  const forecast = await trimmingOf(families)
    .forecast?.(files, { current: copied.paths, old: [] })
    .catch((error: unknown) => ({ bytes: 0, limits: [messageOf(error)] }));
  const { bytes = budget.freePageBytes, limits = [] } = forecast ?? {};
  const freePageBytes = Math.max(0, budget.freePageBytes - bytes);
  if (shortage({ ...budget, freeBytes: budget.freeBytes + bytes, freePageBytes }) === null)
    return { bytes, obstacle: await trimObstacle(files, copied) };
  return { bytes, obstacle: limits.join('; ') || `a trim would free only ${bytesText(bytes)}` };
}

/** Finds out before the stop whether a trim would fail. Leaves nothing behind. */
async function trimObstacle(files: FileLayer, { paths, disk }: Copied): Promise<string | null> {
  for (const path of paths) {
    if (((await files.stat(path))?.links ?? 1) > 1)
      return `${path} cannot be trimmed, because it has a second hard link`;
  }
  if ((await files.diskSpace?.(disk.path))?.keepsExtents === true)
    return 'on btrfs the gain of a trim cannot be predicted; stop this server, and try "quorumshift trim <directory>" first';
  const probe = join(disk.path, `.quorumshift-probe-${randomUUID()}`);
  try {
    await files.allocate?.(probe, fenceBytes);
    const handle = await files.open(probe, 'read-write');
    try {
      // The range must have a whole block of any file system.
      await handle.punchHole?.({ start: 0, end: 2 ** 24 });
    } finally {
      await handle.close();
    }
    return null;
  } catch (error) {
    if (isErrno(error, 'ENOTSUP')) return `the source cannot be trimmed, because ${noHolesText}`;
    if (!isOutOfSpace(error)) throw error;
    return `not even the fences fit, so stop this server first; "quorumshift trim <directory>" or "migrate" can then free its unused pages`;
  } finally {
    await removeTree(files, probe);
  }
}
