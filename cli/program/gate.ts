/** `quorumshift gate`: asks one gate of the control plane's configuration. */
import { Option, type Command } from 'commander';

import { gateMoments } from '../../core/gates/gates.ts';
import { configPath } from '../../core/installed-paths.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/gate.ts'));

const help = `
It calls the gate's webhook or runs its command, with their effects. The exit code is 0 for a pass,
3 for a fail, and 7 for an unknown answer.

Example:
  quorumshift gate error-rate kv`;

export function addCommands(program: Command): void {
  program
    .command('gate')
    .description('ask a gate about a cluster, from this machine, as a run would')
    .argument('<gate>', 'its name in the control plane’s configuration')
    .argument('<cluster>')
    .addOption(
      new Option('--control-config <file>', 'configuration file of the control plane')
        .env('QUORUMSHIFT_CONTROL_CONFIG')
        .default(configPath('control')),
    )
    .addOption(
      new Option(
        '--moment <moment>',
        'by default beforeCluster, or beforeMember with --member',
      ).choices(gateMoments),
    )
    .option('--member <name>', 'ask about this member; by default about all')
    .option('--fleet <name>', 'the fleet that the gate is told')
    .addOption(outputOption())
    .addHelpText('after', help)
    .action(run(({ tryGate }) => tryGate));
}
