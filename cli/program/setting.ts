/** `quorumshift setting`: the part of a generated hook that edits the server's configuration. */
import { Argument, Option, type Command } from 'commander';

import { programNames } from '../../core/raft/programs.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/setting.ts'));

const withSetting = programNames.filter((name) => name !== 'openbao');

export function addCommands(program: Command): void {
  program
    .command('setting')
    .description("check that a server's log store can be selected; hooks also write it with this")
    .addArgument(new Argument('<program>', 'what the server runs').choices(withSetting))
    .requiredOption('--server-config <path>', 'the file or directory that gets the setting')
    .option('--also-reads <path...>', "the server's other files and directories")
    .option('--config-format <format>', "the value of Consul's -config-format")
    .addOption(
      new Option('--write <store>', 'select this store; moves no data').choices(['boltdb', 'wal']),
    )
    .option('--memory <file>', 'keep the previous value there, for a rollback')
    .addHelpText(
      'after',
      '\nIt reads QUORUMSHIFT_DIRECTION and QUORUMSHIFT_MIGRATION, as a hook does.\n\nExample:\n  quorumshift setting vault --server-config /etc/vault.d/vault.hcl',
    )
    .action(run(({ setting }) => setting));
}
