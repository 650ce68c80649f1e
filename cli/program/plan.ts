/** `quorumshift plan`: runs every check and shows what a start would do. Changes nothing. */
import type { Command } from 'commander';

import { onDemand } from './on-demand.ts';
import { addStartOptions } from './start.ts';

const run = onDemand(() => import('../commands/plan.ts'));

export function addCommands(program: Command): void {
  const command = program
    .command('plan')
    .description('run every check and show what start would do; changes nothing')
    .addHelpText(
      'after',
      '\nExample:\n  quorumshift plan kv/n1 --host m1 --source local:///data/a --target rocksdb:///data/b',
    );
  addStartOptions(command)
    .option('-v, --verbose', 'also list the checks that passed')
    .action(run(({ plan }) => plan));
}
