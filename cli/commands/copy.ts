/** `quorumshift copy`: offline, on this machine, without Temporal. */
import { instanceText } from '../../core/text/instance-text.ts';
import { copyOffline } from '../../storage/binding/offline/offline-copy.ts';
import { loadFamilies } from '../../storage/families/registry.ts';
import { collectDuringBulkWork } from '../../storage/bulk/buffer-collection.ts';
import { discardUnfinished, offlineTarget, printProblems } from '../offline-work.ts';
import type { FamilyOptions } from '../options/family-options.ts';
import {
  areWhole,
  instanceUris,
  sideOptions,
  type SideOptions,
} from '../options/instance-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { withProgress } from '../text/progress.ts';
import { warn } from '../text/terminal-text.ts';

interface CopyOptions extends SideOptions, FamilyOptions {
  readonly discard?: boolean;
  readonly force?: boolean;
  readonly stateDir: string;
  readonly output: OutputFormat;
}

export async function copyCommand(
  first: string | undefined,
  second: string | undefined,
  options: CopyOptions,
): Promise<void> {
  collectDuringBulkWork();
  const families = await loadFamilies(options.familyModule);
  const urisOf = (side: 'source' | 'target', short: string | undefined) =>
    instanceUris(families, short, { ...sideOptions(options, side), side });
  // A source that is fully named by its separate URIs takes no argument.
  const isTargetFirst = second === undefined && areWhole(sideOptions(options, 'source'));
  const source = urisOf('source', isTargetFirst ? undefined : first);
  const uris = urisOf('target', isTargetFirst ? first : second);
  const target = await offlineTarget(uris, options, families);
  if (options.discard === true) return discardUnfinished(target, { ...options, what: 'copy' });
  const force = options.force === true;
  const copied = await copyOffline({ source, target, force, during: withProgress });
  const { digest, problems, warnings = [] } = copied;
  printProblems(problems);
  for (const warning of warnings) warn(warning);
  const entries = Number(digest.range.lastIndex - digest.range.firstIndex + 1n);
  const files = digest.detail.files.length;
  const value = { t: 'copied', instance: target.uris.log, digest: digest.root, entries, files };
  print(options.output, { ...value, ...(problems.length > 0 && { problems }) }, () =>
    [
      `copied ${entries} entries, ${files} snapshot files to ${instanceText(target.uris)}`,
      `both were read back and are equal: digest ${digest.root}`,
      'once the node has run on one of the two, never start it on the other',
    ].join('\n'),
  );
}
