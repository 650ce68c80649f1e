/** `quorumshift adopt`: records a repair by hand, on the replica's own machine. */
import type { Command } from 'commander';

import { familyModuleOption } from '../options/family-options.ts';
import { addInstanceOptions } from '../options/instance-options.ts';
import { outputOption, stateDirOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/adopt.ts'));

export function addCommands(program: Command): void {
  const command = program
    .command('adopt')
    .description('accept storage that was repaired by hand on this machine, and end its migration')
    .argument('<replica>', '<cluster>/<member>')
    .option('--storage <uri>', 'the storage, if it is no longer at the recorded path')
    .option('--reason <text>', 'reason to record in the journal', 'repaired by hand')
    .addOption(stateDirOption())
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift adopt kv/n1 --reason "reverted to BoltDB"');
  addInstanceOptions(command).action(run(({ adopt }) => adopt));
}
