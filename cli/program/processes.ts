/** Long-running processes: `quorumshift dev`, `agent` and `control`. */
import { InvalidArgumentError, Option, type Command } from 'commander';

import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { logFormatOption, parsePort } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addTemporalOptions, keyDirOption, waitAtStartOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/processes.ts'));

function parseListen(text: string): { host: string; port: number } {
  const [, bracketed, host = bracketed, port = ''] =
    /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(text) ?? [];
  if (host === undefined) throw new InvalidArgumentError('It must be like 0.0.0.0:9465.');
  return { host, port: parsePort(port) };
}

export function addCommands(program: Command): void {
  const configured = (command: Command) =>
    command.option('--config <file>', "the agent's configuration file", defaultConfigFile);
  configured(program.command('dev'))
    .description(
      'run a Temporal server, the control worker, its store, the API and this machine’s agent',
    )
    .option('--control-config <file>', 'configuration file of the control plane')
    .option('--port <port>', 'port of the Temporal frontend', parsePort, 7233)
    .option('--ui-port <port>', 'port of the Temporal web UI', parsePort, 8233)
    .option('--api-port <port>', 'port of the HTTP API on 127.0.0.1', parsePort, 8240)
    .option('--no-tokens', 'accept API requests without a token')
    .addOption(logFormatOption())
    .addHelpText('after', '\nExample:\n  quorumshift dev --config agent.json')
    .action(run(({ dev }) => dev));
  const measured = (command: Command) =>
    command
      .option('--listen <host:port>', 'serve /healthz, /readyz and /metrics there', parseListen)
      .option('--metrics-port <port>', 'the same as --listen 127.0.0.1:<port>', parsePort)
      .addOption(waitAtStartOption())
      .addOption(logFormatOption());
  measured(configured(addTemporalOptions(program.command('agent'))))
    .description('run the agent, which carries out migration steps on this machine')
    .addHelpText('after', '\nExample:\n  quorumshift agent --config agent.json')
    .action(run(({ agent }) => agent));
  measured(addTemporalOptions(program.command('control')))
    .description('run a control worker, which runs the workflows and touches no storage')
    .option(
      '--config <file>',
      'configuration file of the control plane; also runs its store worker',
    )
    .addOption(
      new Option(
        '--no-store',
        'the installation has no control store: run only single migrations, without audit log or freezes',
      ).conflicts('config'),
    )
    .addOption(keyDirOption('verify the machines’ answers with the trusted keys in this directory'))
    .addHelpText('after', '\nExample:\n  quorumshift control --config control.yaml')
    .action(run(({ control }) => control));
}
