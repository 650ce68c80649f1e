/** `quorumshift inventory validate|show|diff|update|put`: what a rollout would follow. */
import type { Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { addInventoryUpdate } from './inventory-update.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addApiOption, addSelection } from './shared-options.ts';

const run = onDemand(() => import('../commands/inventory.ts'));

export function addCommands(program: Command): void {
  const inventory = program
    .command('inventory')
    .description('clusters, members and machines, as a file declares them')
    .addHelpText('after', '\nExample:\n  quorumshift inventory validate inventory.yaml');
  inventory
    .command('validate')
    .description('check an inventory, and a policy with it; starts nothing')
    .argument('<file>', 'YAML, or JSON')
    .option('--policy <file>', "a rollout's policy: its targets are made for every member")
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nExample:\n  quorumshift inventory validate inventory.yaml --policy policy.yaml',
    )
    .action(run(({ validate }) => validate));
  addSelection(inventory.command('show'))
    .description('its members, machines and storage')
    .argument('<file>', 'YAML, or JSON')
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nExample:\n  quorumshift inventory show inventory.yaml --label env=prod',
    )
    .action(run(({ show }) => show));
  addConnectionOptions(addSelection(inventory.command('diff')))
    .description("what it declares, against what the machines' agents report; changes nothing")
    .argument('[file]', 'YAML, or JSON; through an API none: its present inventory is meant')
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nExit code ${exitCodes.notEquivalent}: they contradict each other; ${exitCodes.unreachable}: they do not, but some machine did not answer.\n\nExample:\n  quorumshift inventory diff inventory.yaml`,
    )
    .action(run(({ diff }) => diff));
  addInventoryUpdate(inventory);
  addApiOption(inventory.command('put'))
    .description("replace the API's inventory, which its rollouts follow")
    .argument('<file>', 'YAML, or JSON')
    .option('--dry-run', 'only show what would differ')
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift inventory put inventory.yaml --dry-run')
    .action(run(({ put }) => put));
}
