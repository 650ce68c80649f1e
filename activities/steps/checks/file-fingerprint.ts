/** Detects a change of files by their metadata, without reading them. */
import { createHash } from 'node:crypto';
import { join } from 'node:path';

import { ownPaths, urisNow } from '../../../storage/binding/fences/parking.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import type { FileLayer, FileStat } from '../../../storage/files/file-layer.ts';
import type { Step } from '../../step-runner/step.ts';
import { vaultDbToCopy } from '../vault-db.ts';

/**
 * Hashes the name, size and both times of every file of the two copies, except in shared stores
 * (CUT-7). Returns null if the file layer keeps no times.
 */
export async function fingerprintOfCopies({ context, guard }: Step): Promise<string | null> {
  const { files, families } = context;
  const { from, to } = copiesOf(guard.migration);
  const roots = [from, to].flatMap(({ ref }) => ownPaths(families, urisNow(families, ref)));
  const vaultDb = vaultDbToCopy(guard.migration);
  if (vaultDb !== null) roots.push(vaultDb.parked, vaultDb.staged);
  const hash = createHash('sha256');
  for await (const [path, named] of statsBelow(files, roots)) {
    const found = named?.kind === 'other' ? await files.stat(await resolved(files, path)) : named;
    if (found?.kind === 'file' && found.changedNs === undefined) return null;
    const version = found?.kind === 'file' ? [found.bytes, found.modifiedNs, found.changedNs] : [];
    hash.update(`${[path, found?.kind, ...version].join(' ')}\n`);
  }
  return hash.digest('hex');
}

type NamedStat = readonly [path: string, found: FileStat | null];

/** Lists the roots and everything below them in a fixed order. Only a root's link is followed. */
export async function* statsBelow(
  files: FileLayer,
  roots: readonly string[],
): AsyncGenerator<NamedStat> {
  for (const root of roots) yield* walk(files, await resolved(files, root));
}

async function* walk(files: FileLayer, path: string): AsyncGenerator<NamedStat> {
  const found = await files.stat(path);
  yield [path, found];
  if (found?.kind !== 'directory') return;
  for (const name of (await files.list(path)).toSorted()) yield* walk(files, join(path, name));
}

function resolved(files: FileLayer, path: string): Promise<string> {
  return files.realPath(path).catch(() => path);
}
