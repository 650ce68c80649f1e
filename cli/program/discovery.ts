/** `--discover` and `quorumshift inventory discover`: the groups that storage hosts have. */
import { InvalidArgumentError, Option, type Command } from 'commander';

import { isName } from '../../core/ids.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';

export function addDiscovery(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--discover <machines>',
        'instead of an inventory, use all groups of the storage hosts on these machines, such as m1,m2,m3',
      )
        .argParser(parseMachines)
        .conflicts(['inventory', 'label']),
    )
    .addOption(skipOption())
    .option(
      '--relocate',
      'also move discovered members that are in the target’s family, but at another path',
    );
}

export function addInventoryDiscover(inventory: Command): void {
  addTemporalOptions(inventory.command('discover'))
    .description('print an inventory of the groups that storage hosts have; changes nothing')
    .argument('<machines>', 'all machines of the groups, separated by commas', parseMachines)
    .addOption(skipOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift inventory discover m1,m2,m3')
    .action(onDemand(() => import('../commands/inventory.ts'))(({ discover }) => discover));
}

function skipOption(): Option {
  return new Option(
    '--skip-incomplete',
    'skip discovered groups that lack a member or have another problem, instead of failing',
  );
}

function parseMachines(text: string, earlier: readonly string[] = []): string[] {
  const names = text.split(',');
  if (names.every((name) => isName(name))) return [...new Set([...earlier, ...names])];
  throw new InvalidArgumentError('must be names of machines, such as m1,m2,m3');
}
