/**
 * The file at a fenced path (CUT-7). Its text tells people where the data is.
 * braft refuses to open a file at each of its three paths; so does every directory-based engine.
 *
 * `storage/files/fence-text.ts` defines its format. The file is at the fenced path while the
 * instance is parked, and at the parked name before and after. It is written through a draft, whose
 * name is the same for all fences of a path. A draft that a kill left behind is overwritten by the
 * next one, or removed with the fence.
 */
import { dirname } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { migrateLauncher } from '../../../core/migrate-launcher.ts';
import { replaceDurably } from '../../files/durable-files.ts';
import { readFence, whereData, type Fence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { heldTag } from '../record/holder-file.ts';

/** What is at a path, as far as fencing is concerned. */
export type AtName =
  | { readonly kind: 'absent' }
  | { readonly kind: 'directory' }
  | { readonly kind: 'fence'; readonly fence: Fence }
  | { readonly kind: 'other'; readonly what: string };

/** Puts the fence at `path`, atomically; durable when resolved. */
export async function writeFence(files: FileLayer, path: string, fence: Fence): Promise<void> {
  const { replica, migration, parked, holds } = fence;
  const text = JSON.stringify({
    quorumshift: 'fence',
    replica,
    migration,
    parked,
    holds,
    help: [
      `${migration === heldTag ? 'The storage host' : `Migration ${migration}`} keeps replica ${replica} from starting here: ${whereData(fence)}.`,
      'Do not remove or replace this file, and do not move the data: a replica that starts empty has forgotten its votes.',
      `See "quorumshift status --local ${replica}" for what to do.`,
      `While "quorumshift migrate" is open, that command is "sudo ${migrateLauncher} status --local ${replica}".`,
    ].join(' '),
  });
  const temporary = draftName(parked);
  await replaceDurably(files, { path, temporary }, Buffer.from(`${text}\n`));
}

/**
 * A name beside the original path of this parked name (`parkedName` in path-fence.ts). Nothing else
 * uses it.
 */
function draftName(parked: string): string {
  const end = parked.lastIndexOf('.quorumshift-');
  return `${end < 0 ? parked : parked.slice(0, end)}.quorumshift-fence.tmp`;
}

/** Durably removes a draft of this path's fence that a kill left behind. */
export async function removeDraft(files: FileLayer, parked: string): Promise<void> {
  const draft = draftName(parked);
  if ((await files.stat(draft)) === null) return;
  await files.removeFile(draft);
  await files.syncDirectory(dirname(parked));
}

/** Looks without following a symbolic link at the end. */
export async function lookAt(files: FileLayer, path: string): Promise<AtName> {
  const stat = await files.stat(path);
  if (stat === null) return { kind: 'absent' };
  if (stat.kind === 'directory') return { kind: 'directory' };
  if (stat.kind === 'other') return { kind: 'other', what: 'a symbolic link or special file' };
  const fence = await readFence(files, path);
  return fence === null
    ? { kind: 'other', what: 'a file that is not a fence' }
    : { kind: 'fence', fence };
}

/**
 * Removes the fence that is left at a parked name, and its draft, durably. Does nothing if none is
 * there.
 * @throws `fence.unexpected` if something else is there
 */
export async function removeFence(files: FileLayer, parked: string): Promise<void> {
  const found = await lookAt(files, parked);
  if (found.kind === 'fence') await files.removeFile(parked);
  else if (found.kind !== 'absent') {
    throw fail('fence.unexpected', { path: parked, actual: `${describe(found)} is at ${parked}` });
  }
  await removeDraft(files, parked);
  await files.syncDirectory(dirname(parked));
}

export function describe(found: AtName): string {
  if (found.kind === 'other') return found.what;
  if (found.kind === 'fence') {
    const { migration, replica } = found.fence;
    return `the fence of migration ${migration} of ${replica}`;
  }
  return found.kind === 'absent' ? 'nothing' : 'a directory';
}
