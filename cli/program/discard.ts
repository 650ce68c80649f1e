/** `quorumshift discard`: removes fences that no record on this machine needs any more. */
import type { Command } from 'commander';

import { familyModuleOption } from '../options/family-options.ts';
import { addInstanceOptions } from '../options/instance-options.ts';
import { outputOption, stateDirOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/discard.ts'));

export function addCommands(program: Command): void {
  const command = program
    .command('discard')
    .description('remove the fences that a rollback left at its target')
    .argument('[instance]', 'short URI, such as rocksdb:///data/b')
    .addOption(stateDirOption())
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift discard rocksdb:///data/b');
  addInstanceOptions(command).action(run(({ discard }) => discard));
}
