/** `quorumshift inventory validate|show|diff|update|get|put`: the inventory for rollouts. */
import type { Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { outputOption } from '../text/output.ts';
import { addInventoryDiscover } from './discovery.ts';
import { addInventoryUpdate } from './inventory-update.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addApiOption,
  addControlStoreOptions,
  addSelection,
} from './shared-options.ts';

const run = onDemand(() => import('../commands/inventory.ts'));

export function addCommands(program: Command): void {
  const inventory = program
    .command('inventory')
    .description('manage the inventory of clusters, members and machines')
    .addHelpText('after', '\nExample:\n  quorumshift inventory validate inventory.yaml');
  inventory
    .command('validate')
    .description('check an inventory, and optionally a policy; starts nothing')
    .argument('<file>', 'inventory file in YAML or JSON')
    .option('--policy <file>', 'also check this rollout policy and its target for every member')
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nExample:\n  quorumshift inventory validate inventory.yaml --policy policy.yaml',
    )
    .action(run(({ validate }) => validate));
  addSelection(inventory.command('show'))
    .description('show the members, machines and storage of an inventory')
    .argument('<file>', 'inventory file in YAML or JSON')
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nExample:\n  quorumshift inventory show inventory.yaml --label env=prod',
    )
    .action(run(({ show }) => show));
  addConnectionOptions(addSelection(inventory.command('diff')))
    .description('compare an inventory with what the agents report; changes nothing')
    .argument(
      '[file]',
      'inventory file in YAML or JSON; omit it with --api to use the current inventory',
    )
    .addOption(outputOption())
    .addHelpText(
      'after',
      `\nExit code ${exitCodes.notEquivalent}: they differ. Exit code ${exitCodes.unreachable}: no difference was found, but a machine did not answer.\n\nExample:\n  quorumshift inventory diff inventory.yaml`,
    )
    .action(run(({ diff }) => diff));
  addInventoryDiscover(inventory);
  addInventoryUpdate(inventory);
  addControlStoreOptions(addApiOption(inventory.command('get')))
    .description('print the stored inventory as a file, which "put" accepts')
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift inventory get')
    .action(run(({ get }) => get));
  addControlStoreOptions(addConnectionOptions(inventory.command('put')))
    .description('replace the stored inventory, and update the schedules that follow it')
    .argument('<file>', 'inventory file in YAML or JSON')
    .option('--dry-run', 'only show what would differ')
    .option('--remove <clusters...>', 'the clusters that the file no longer has, or * for any')
    .option('--unfreeze <clusters...>', 'the clusters that may leave a freeze, or * for any')
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift inventory put inventory.yaml --dry-run')
    .action(run(({ put }) => put));
}
