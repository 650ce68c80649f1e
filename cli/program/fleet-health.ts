/** `quorumshift fleet health`: the table of all clusters. */
import type { Command } from 'commander';

import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addControlStoreOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/fleet-health.ts'));

export function addFleetHealth(fleet: Command): void {
  addControlStoreOptions(addConnectionOptions(fleet.command('health')))
    .description('show each cluster’s health, size, last result and next run, as last checked')
    .option('--check', 'ask the machines first, and store their answers; not with --api')
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift fleet health --check')
    .action(run(({ health }) => health));
}
