/** `quorumshift trim`: frees the unused pages of a stopped server's BoltDB files. */
import type { Command } from 'commander';

import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/trim.ts'));

const help = `
It punches holes into raft.db, vault.db and the old copies that migrations keep beside them. Their
contents and lengths stay the same. It needs no free space, and you can interrupt and repeat it.

Example:
  quorumshift trim /opt/vault/data`;

export function addCommands(program: Command): void {
  program
    .command('trim')
    .description('free the unused pages of a stopped server’s BoltDB files, even on a full disk')
    .argument('<directory>', 'the server’s data directory, or its Raft directory')
    .addOption(outputOption())
    .addHelpText('after', help)
    .action(run(({ trim }) => trim));
}
