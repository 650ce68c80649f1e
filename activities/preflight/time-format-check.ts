/** Preflight: warns if a copy would have to guess the program's time format (FAM-15). */
import type { MigrationMode } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { readTimeFormat } from '../../storage/files/time-format-file.ts';
import { unknownTimeFormat, type TimeFormat } from '../../storage/time-format.ts';
import type { AgentContext } from '../agent-context.ts';
import type { Check } from './findings.ts';
import { readRunning } from './running-checks.ts';

type Where = Pick<AgentContext, 'files' | 'families'>;

/** Adds a finding only if the format is needed and unknown. */
export async function checkTimeFormat(
  where: Where,
  { source, target, mode }: Pick<MigrationInput, 'source' | 'target'> & { mode: MigrationMode },
  check: Check,
): Promise<void> {
  // The rollback of a stopped node copies into the source's family.
  const written = mode === 'stopped' ? [source, target] : [target];
  if (!written.some((uris) => where.families.limitsOf(uris).needsTimeFormat === true)) return;
  // The other checks report a source that cannot be read.
  const found = await readRunning(() => peekTimeFormat(where, source)).catch(() => undefined);
  if (found === null)
    await check('time format', 'the one that the program reads', async () => unknownTimeFormat);
}

async function peekTimeFormat(
  { files, families }: Where,
  uris: InstanceUris,
): Promise<TimeFormat | null> {
  const [directory] = innerPaths(families, uris);
  const remembered = directory === undefined ? null : await readTimeFormat(files, directory);
  return remembered ?? families.familyOf(uris).peekTimeFormat?.(uris, { files }) ?? null;
}
