/** `quorumshift api`: the HTTP API, over Temporal and the control plane's store. */
import type { Command } from 'commander';

import { logFormatOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions, waitAtStartOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/api.ts'));

export function addCommands(program: Command): void {
  const command = program.command('api').description('serve the HTTP API and the web page');
  addTemporalOptions(command)
    .option('--config <file>', 'configuration file of the control plane')
    .option('--listen <host:port>', 'address to listen on; overrides the configuration')
    .option('--no-tokens', 'accept requests without a token, on the loopback interface only')
    .addOption(waitAtStartOption())
    .addOption(logFormatOption())
    .addHelpText('after', '\nExample:\n  quorumshift api --config control.yaml')
    .action(run(({ api }) => api));
}
