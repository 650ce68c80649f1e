/**
 * Notices that the compacted `vault.db` is gone. Vault installs a leader's snapshot as a new file,
 * which may be much larger, so the sizes of the cutover no longer hold.
 */
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import { bytesText } from '../../../core/text/amount-text.ts';
import { resultsOf } from '../../../storage/binding/migration/migration-history.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import type { StepBody } from '../../step-runner/step.ts';

type Identity = Required<Pick<StepFacts['admit'], 'vaultDbInode' | 'vaultDbBytes'>>;

/** Null if nothing is there. */
export async function vaultDbIdentity(files: FileLayer, path: string): Promise<Identity | null> {
  const found = await files.stat(path);
  if (found === null) return null;
  return { vaultDbInode: String(found.inode), vaultDbBytes: found.allocatedBytes ?? found.bytes };
}

/** The sizes of the cutover with today's file. Null while the compacted file has its path. */
export async function sizesIfReplaced(
  files: FileLayer,
  path: string,
  { vaultDbInode, vaultDbBytes = 0, bytesBefore = 0, bytesAfter = 0 }: StepFacts['admit'],
): Promise<{ bytesBefore: number; bytesAfter: number; vaultDbBytes: number } | null> {
  const now = vaultDbInode === undefined ? null : await vaultDbIdentity(files, path);
  if (now === null || now.vaultDbInode === vaultDbInode) return null;
  const grown = now.vaultDbBytes - vaultDbBytes;
  return { bytesBefore, bytesAfter: bytesAfter + grown, vaultDbBytes: now.vaultDbBytes };
}

/** Wraps `finalize`. */
export function thenNoteReplacement(body: StepBody): StepBody {
  return async (step) => {
    const { migration } = step.guard;
    const ending = await body(step);
    const admitted = resultsOf(migration, 'admit')[0]?.info;
    if (migration.vaultDb === undefined || admitted === undefined) return ending;
    const sizes = await sizesIfReplaced(step.context.files, migration.vaultDb, admitted);
    if (sizes === null) return ending;
    const { bytesBefore, bytesAfter, vaultDbBytes } = sizes;
    const replaced = `a snapshot or a restore has replaced the compacted vault.db of ${bytesText(admitted.vaultDbBytes ?? 0)} with a file of ${bytesText(vaultDbBytes)}; raise "trailing_logs" before the next compaction`;
    const warning = [(ending.info as StepFacts['finalize']).warning, replaced]
      .filter(Boolean)
      .join('; ');
    const facts = {
      warning,
      bytesBefore,
      bytesAfter,
      savedBytes: bytesBefore - bytesAfter,
    } satisfies StepFacts['finalize'];
    return { ...ending, info: { ...ending.info, ...facts } };
  };
}
