/** `quorumshift family list|check`: the backend families, on this machine, without Temporal. */
import type { Command } from 'commander';

import { exitCodes } from '../../core/error-registry.ts';
import { familyModuleOption } from '../options/family-options.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/family.ts'));

const checkHelp = `
The check works in a scratch directory at the URI's path, or in its nearest existing parent, and
removes it afterwards. It changes nothing else. Exit code ${exitCodes.refused}: a case failed.

Examples:
  quorumshift family check rocksdb:///data/b
  quorumshift family check lmdb:///data/c --family-module ./lmdb-family.js`;

export function addCommands(program: Command): void {
  const family = program
    .command('family')
    .description('list backend families, and test one on a disk')
    .addHelpText('after', '\nExample:\n  quorumshift family check rocksdb:///data/b');
  family
    .command('list')
    .description('list the built-in families and those of the given modules')
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift family list')
    .action(run(({ list }) => list));
  family
    .command('check')
    .description('test that a family follows the storage contract, and that a disk can be a target')
    .argument('<uri>', 'short URI that names the family and the disk, such as rocksdb:///data/b')
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', checkHelp)
    .action(run(({ check }) => check));
}
