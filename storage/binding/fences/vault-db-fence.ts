/**
 * The names of `vault.db` during a compaction (CUT-17).
 *
 * ```
 *              at the path   parked   staged   retired
 *   before     old
 *   prepared   old           fence
 *   fenced     fence         old
 *   copied     fence         old      new
 *   decided    fence                  new      old
 *   replaced   new                             old
 * ```
 *
 * The old file is retired before the new one takes the path, and nothing here moves a retired file.
 * So the old file cannot return after Vault has written to the new one. Each function may be
 * repeated after a crash. Callers hold `record.lock` and have checked their token (OPS-5).
 *
 * The file is fenced and unfenced before the log, so Vault cannot serve on a mixed pair (CUT-17).
 */
import { dirname } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { readFence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { describe, lookAt, removeFence, writeFence } from './fence-file.ts';
import { parkedName, type FenceOwner } from './path-fence.ts';

export type VaultDbNames = Readonly<Record<'path' | 'parked' | 'staged' | 'retired', string>>;

export function vaultDbNames(path: string, migrationId: string): VaultDbNames {
  return {
    path,
    parked: parkedName(path, `${migrationId}-source`),
    staged: parkedName(path, `${migrationId}-target`),
    retired: parkedName(path, `retired-${migrationId}`),
  };
}

/** Whether the path holds a file that is neither empty nor a fence. */
export async function holdsData(files: FileLayer, path: string): Promise<boolean> {
  const found = await files.stat(path);
  return found?.kind === 'file' && found.bytes > 0 && (await readFence(files, path)) === null;
}

/** @throws `vault-db.misplaced` */
export async function fenceVaultDb(
  files: FileLayer,
  names: VaultDbNames,
  owner: FenceOwner,
): Promise<void> {
  const { path, parked } = names;
  if (await holdsData(files, parked)) await requireVacant(files, { path, current: parked });
  else {
    await requireVaultDb(files, path);
    await writeFence(files, parked, { ...owner, parked, holds: 'directory' });
    await files.exchange(path, parked);
  }
  await files.syncDirectory(dirname(path));
}

/**
 * Replaces the fence with the old or the new file. A file that is already at the path stays there.
 * @throws `vault-db.misplaced`
 */
export async function unfenceVaultDb(
  files: FileLayer,
  { path, parked, staged, retired }: VaultDbNames,
  wanted: 'old' | 'new',
): Promise<void> {
  const isParked = await holdsData(files, parked);
  if (isParked || !(await holdsData(files, path)) || (await holdsData(files, retired))) {
    const current = wanted === 'new' ? staged : parked;
    if (await holdsData(files, current)) {
      await requireVacant(files, { path, current: isParked ? parked : staged });
      if (wanted === 'new' && isParked) await files.rename(parked, retired);
      await files.syncDirectory(dirname(path));
      await files.rename(current, path);
    }
  }
  await requireVaultDb(files, path);
  if ((await lookAt(files, parked)).kind !== 'other') await removeFence(files, parked);
  await files.syncDirectory(dirname(path));
}

/**
 * Checks that the file has data, because Vault would otherwise create an empty file and start on
 * it.
 * @throws `vault-db.misplaced`
 */
export async function requireVaultDb(files: FileLayer, path: string): Promise<void> {
  if (await holdsData(files, path)) return;
  const isEmpty = (await files.stat(path))?.bytes === 0;
  const what = isEmpty ? 'an empty file' : describe(await lookAt(files, path));
  throw fail('vault-db.misplaced', { path, found: `${what} is there` });
}

async function requireVacant(files: FileLayer, names: { path: string; current: string }) {
  const { path, current } = names;
  if (['fence', 'absent'].includes((await lookAt(files, path)).kind)) return;
  const found = `another file has replaced its fence, and the data is in ${current}`;
  throw fail('vault-db.misplaced', { path, found });
}
