/** Long-running processes: `quorumshift dev`, `agent` and `control`. */
import type { Command } from 'commander';

import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { logFormatOption, parsePort } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/processes.ts'));

export function addCommands(program: Command): void {
  const configured = (command: Command) =>
    command.option('--config <file>', "the agent's configuration", defaultConfigFile);
  configured(program.command('dev'))
    .description(
      'a Temporal server, the control worker, its store, the API, and this machine’s agent',
    )
    .option('--control-config <file>', 'configuration of the control plane')
    .option('--port <port>', 'of the Temporal frontend', parsePort, 7233)
    .option('--ui-port <port>', 'of the Temporal web UI', parsePort, 8233)
    .option('--api-port <port>', 'of the HTTP API on 127.0.0.1', parsePort, 8240)
    .option('--no-tokens', 'the API accepts requests without a token')
    .addOption(logFormatOption())
    .addHelpText('after', '\nExample:\n  quorumshift dev --config agent.json')
    .action(run(({ dev }) => dev));
  const measured = (command: Command) =>
    command
      .option('--metrics-port <port>', 'of 127.0.0.1: Prometheus at /metrics', parsePort)
      .addOption(logFormatOption());
  measured(configured(addTemporalOptions(program.command('agent'))))
    .description('the agent of this machine')
    .addHelpText('after', '\nExample:\n  quorumshift agent --config agent.json')
    .action(run(({ agent }) => agent));
  measured(addTemporalOptions(program.command('control')))
    .description('a control worker: runs workflows, touches no machine')
    .option(
      '--config <file>',
      'configuration of the control plane; its store worker then runs here too',
    )
    .addHelpText('after', '\nExample:\n  quorumshift control --config control.yaml')
    .action(run(({ control }) => control));
}
