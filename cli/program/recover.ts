/** `quorumshift recover`: finishes an interrupted migration on the replica's own machine. */
import { Option, type Command } from 'commander';

import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { lossNames } from '../../core/migration/losses.ts';
import { launcherConfig } from '../migrate/text/advice.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addReasonForNote } from './shared-options.ts';

const run = onDemand(() => import('../commands/recover.ts'));

export function addCommands(program: Command): void {
  const command = program
    .command('recover')
    .description('bring a migration’s node back on this machine, without Temporal; never finalizes')
    .argument('<replica>', '<cluster>/<member>')
    .option(
      '--config <file>',
      "the agent's configuration file",
      launcherConfig() ?? defaultConfigFile,
    )
    .option('--rollback', 'roll back to the source')
    .option('--approve <digest>', 'approve the cutover for this proof')
    .addOption(
      new Option('--accept <loss...>', 'accept a loss that an earlier run offered').choices(
        lossNames,
      ),
    )
    .option(
      '--standalone',
      'confirm that the other voters are healthy and that none is being migrated',
    )
    .option('--note <why>', 'why --standalone is safe; recorded in the journal');
  addReasonForNote(command)
    .option('--yes', 'make the changes without asking; required if there is no terminal')
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nWithout --rollback, it continues until the node serves on its target. If it has to stop a node\nthat may be running, it needs --standalone and --reason, because it cannot check the other voters.\nIf Temporal is running, continue an interrupted run with "resume" instead.\n\nExample:\n  quorumshift recover kv/n1 --config agent.json',
    )
    .action(run(({ recover }) => recover));
}
