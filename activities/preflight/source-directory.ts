/** Checks what a live migration does to a service's own use of its data directory. */
import { fencedDirectoryAdvice } from '../../core/migration/live-remedies.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { requireNoStrays } from '../../storage/binding/locations/other-files.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import type { AgentContext } from '../agent-context.ts';
import { hostStatus, servedSource } from '../steps/live/storage-host-calls.ts';
import type { Check, Warning } from './findings.ts';
import { checkLockedState } from './running-checks.ts';

export async function checkSourceDirectory(
  context: AgentContext,
  input: MigrationInput,
  check: Check,
): Promise<void> {
  const isCarried = await check('data directory', 'only files that a copy carries', async () => {
    await requireNoStrays(context, await servedSource(context, input));
    return (await fenceWarning(context, input)) ?? 'it has no other files';
  });
  if (isCarried) await checkLockedState(context, input, check);
}

/**
 * Warns if finalize leaves a file in place of the source's one directory (CUT-7). A process that
 * opens storage itself does so through Quorumshift's plug-in, which expects that.
 */
export async function fenceWarning(
  context: AgentContext,
  { replica, source }: MigrationInput,
): Promise<Warning | null> {
  const { families } = context;
  const [path, ...more] = ownPaths(families, source);
  if (path === undefined || more.length > 0 || families.familyOf(source).guardNames) return null;
  const { process, withProcess } = await hostStatus(context, replica);
  return process === undefined && !withProcess ? fencedDirectoryAdvice(path) : null;
}

/** Warns after finalize if a source that was lost has got a fence file instead of its guards. */
export async function unguardedWarning(
  { files, families }: AgentContext,
  { source }: MigrationInput,
): Promise<Warning | null> {
  const [path] = ownPaths(families, source);
  if (path === undefined || families.familyOf(source).guardNames === undefined) return null;
  return (await readFence(files, path).catch(() => null)) && fencedDirectoryAdvice(path);
}
