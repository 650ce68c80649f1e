/** `quorumshift api`: the HTTP API, over Temporal and the control plane's store. */
import type { Command } from 'commander';

import { logFormatOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/api.ts'));

export function addCommands(program: Command): void {
  const command = program
    .command('api')
    .description('the HTTP API: migrations, rollouts, schedules, inventory, audit');
  addTemporalOptions(command)
    .option('--config <file>', 'configuration of the control plane')
    .option('--listen <host:port>', 'where it listens; overrides the configuration')
    .option('--no-tokens', 'accept requests without a token, on the loopback interface only')
    .addOption(logFormatOption())
    .addHelpText('after', '\nExample:\n  quorumshift api --config control.yaml')
    .action(run(({ api }) => api));
}
