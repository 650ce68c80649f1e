/** `quorumshift orphans`: migrations and rollouts that have no workflow. */
import type { Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, liftOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/orphans.ts'));

export function addCommands(program: Command): void {
  addConnectionOptions(program.command('orphans'))
    .description('list the interrupted migrations and rollouts, or resume them')
    .argument('[replicas...]', 'only these, each as <cluster>/<member>')
    .option('--inventory <file>', 'ask the agents of its machines; by default the stored inventory')
    .option('--host <names>', 'ask the agents of these machines, such as m1,m2')
    .option(
      '--resume',
      'continue each, except abandoned runs; a named member continues without its rollout',
    )
    .addOption(liftOption('with --resume: undo these abandons of the named replicas'))
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nExit code ${exitCodes.needsOperator}: a run is left without a workflow, or a machine did not answer.\n\nExample:\n  quorumshift orphans --resume`,
    )
    .action(run(({ orphans }) => orphans));
}
