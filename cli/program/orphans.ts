/** `quorumshift orphans`: migrations that machines have open without a workflow. */
import type { Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/orphans.ts'));

export function addCommands(program: Command): void {
  addTemporalOptions(program.command('orphans'))
    .description('list the migrations that machines have open without a workflow, and resume them')
    .argument('[replicas...]', 'only these, each as <cluster>/<member>')
    .option('--inventory <file>', 'ask the agents of its machines')
    .option('--host <names>', 'ask the agents of these machines, such as m1,m2')
    .option('--resume', 'start a workflow for each; for a member of a rollout only if it is named')
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nExit code ${exitCodes.needsOperator}: a migration is left without a workflow, or a machine did not answer.\n\nExample:\n  quorumshift orphans --inventory inventory.yaml --resume`,
    )
    .action(run(({ orphans }) => orphans));
}
