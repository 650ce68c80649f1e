/** Code shared by the commands that work on files without a migration. */
import { fail } from '../core/errors.ts';
import { instanceText } from '../core/text/instance-text.ts';
import { discardImport, type OfflineTarget } from '../storage/binding/offline/offline-import.ts';
import { requireUnnamed } from '../storage/binding/record/named-instances.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import { defaultFamilies } from '../storage/families/registry.ts';
import type { FamilyRegistry } from '../storage/family-registry.ts';
import { nodeFileLayer } from '../storage/files/node-file-layer.ts';
import { print, type OutputFormat } from './text/output.ts';
import { writeLine } from './text/terminal-text.ts';

/**
 * @throws `usage.invalid` for an instance that would be gone with this command,
 *   `instance.named-by-record`
 */
export async function offlineTarget(
  uris: InstanceUris,
  { stateDir }: { readonly stateDir: string },
  families: FamilyRegistry = defaultFamilies(),
): Promise<OfflineTarget> {
  const target = { families, files: nodeFileLayer, uris };
  const family = families.familyOf(uris);
  if (family.places(uris).length === 0) {
    throw fail('usage.invalid', {
      reason: `the target "${uris.log}" is not durable: ${family.name} loses its data when the process exits`,
    });
  }
  await requireUnnamed({ ...target, stateDir });
  return target;
}

/** Implements "--discard". */
export async function discardUnfinished(
  target: OfflineTarget,
  { output, what }: { readonly output: OutputFormat; readonly what: 'import' | 'copy' },
): Promise<void> {
  const { uris } = target;
  const found = await discardImport(target);
  print(output, { t: 'discarded', instance: uris.log, found }, () =>
    found ? `discarded the ${what} into ${instanceText(uris)}` : 'nothing to discard',
  );
}

/** Prints the problems that "--force" has ignored. */
export function printProblems(problems: readonly string[]): void {
  for (const problem of problems)
    writeLine(`no node could start on it: ${problem}`, process.stderr);
}
