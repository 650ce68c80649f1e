/** Orders a long list of options: the usual ones, the command's own groups, the shared groups. */
import type { Command, Option } from 'commander';

const mostWithoutGroups = 12;

const sharedGroups: readonly (readonly [heading: string, flags: RegExp])[] = [
  ['Without an inventory:', /^--(discover|skip-incomplete|relocate)$/],
  ['Waiting:', /^--(wait|watch|until|timeout)$/],
  ['Without Temporal, on the replica’s machine:', /^--(local|config|socket)$/],
  [
    'If the storage has several URIs, or holds several groups:',
    /^--(source-|target-|other-)?(log|meta|snapshot|group)$/,
  ],
  ['Connection:', /^--(address|namespace|api|control-dir|control-config)$/],
];

/** Groups the options of the command and of those below it, wherever they are many. */
export function groupOptions(command: Command): void {
  for (const child of command.commands) groupOptions(child);
  if (command.options.length <= mostWithoutGroups) return;
  for (const option of command.options) {
    const shared = sharedGroups.find(([, flags]) => flags.test(option.long ?? ''));
    if (shared !== undefined) option.helpGroup(shared[0]);
  }
  // Commander prints groups and options in the order of this list.
  (command.options as Option[]).sort((one, other) => rankOf(one) - rankOf(other));
}

function rankOf({ helpGroupHeading: heading = 'Options:', mandatory, long }: Option): number {
  if (heading !== 'Options:') return 4 + sharedGroups.findIndex(([shared]) => shared === heading);
  if (mandatory) return 0;
  return long === '--output' ? 2 : 1;
}
