/** `quorumshift demo`: a fleet on this machine, to try the product. */
import type { Command } from 'commander';

import { parsePort } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/demo.ts'));

export function addCommands(program: Command): void {
  program
    .command('demo')
    .description(
      'run six small clusters and a fleet rollout in a temporary directory, with faults to try',
    )
    .option(
      '--api-port <port>',
      'port of the web page on 127.0.0.1 (default: 8240, or a free one)',
      parsePort,
    )
    .addHelpText('after', '\nExample:\n  quorumshift demo --api-port 8080')
    .action(run(({ demo }) => demo));
}
