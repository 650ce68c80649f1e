/** `quorumshift migrate`: migrates one cluster over SSH, or this machine's server. */
import { Argument, Option, type Command } from 'commander';

import { overrideNames } from '../../core/migration/overrides.ts';
import { addSiteOptions, ofProgram, repeated } from './site-options.ts';
import { programNames } from '../../core/raft/programs.ts';
import { requireMigrateSystem } from '../options/require-linux.ts';
import { outputOption, parseSeconds } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { allowOption, liftOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/migrate.ts'));

const help = `
The servers need systemd, sshd, and root or sudo. The token and the certificates come from the
program's own variables, such as VAULT_TOKEN and VAULT_CACERT, unless options name files on this
machine. You can interrupt the command at any time, and run it again to continue. --ssh and the
options that override what is found can be repeated as <server>=<value>.

Examples:
  quorumshift migrate vault --compact --ssh admin@vault-1
  quorumshift migrate consul --to wal --token-file token
  quorumshift migrate --inventory kv.yaml --policy policy.yaml --ssh admin@m1`;

export function addCommands(program: Command): void {
  const command = program
    .command('migrate')
    .description(
      'compact or migrate a whole cluster over SSH, or this machine’s server, with nothing to install',
    )
    .addArgument(new Argument('[program]', 'the cluster’s program').choices(programNames))
    .addOption(new Option('--to <family>', 'the new log store').choices(['boltdb', 'wal']))
    .addOption(
      new Option('--compact', 'rewrite each log store without its free space').conflicts('to'),
    )
    .option(
      '--ssh <destination>',
      'one server, as user@host; without it, only this machine',
      repeated,
    )
    .option('--soak <time>', 'how long to watch the migrated servers; by default 1h', parseSeconds)
    .option('-y, --yes', 'confirm the plan or --finalize, and exit after the soak')
    .option('--dry-run', 'show the plan, and remove the agents again')
    .addOption(allowOption(overrideNames))
    .optionsGroup('To add a check of your own:')
    .option(
      '--gate <command>',
      'shell command on this machine that must succeed before each server and before finalize',
    )
    .optionsGroup('For an open migration:')
    .addOption(
      new Option(
        '--finalize',
        'end the soak and finalize, once every server is migrated or skipped',
      ).conflicts('rollback'),
    )
    .option('--rollback', 'roll the open migration back, which restarts its servers')
    .option('--skip <server>', 'do not migrate this server, or try it again; repeatable', repeated)
    .addOption(liftOption('undo these abandons, or rollbacks of one server, without asking'))
    .addOption(
      new Option('--status', 'show the open migration, and change nothing').conflicts([
        'finalize',
        'rollback',
        'skip',
        'lift',
        'dryRun',
      ]),
    )
    .option('--take-over', 'continue the migration of an operator who is not connected');
  addSiteOptions(command)
    .optionsGroup('For another Raft program:')
    .addOption(
      new Option('--inventory <file>', 'instead of a program: the inventory').conflicts([
        'to',
        'compact',
        'unit',
        ...ofProgram,
      ]),
    )
    .option('--policy <file>', 'with --inventory: the rollout’s policy')
    .option('--agent-config <file>', 'with --inventory: hooks and adapter; {host} is the machine')
    .optionsGroup('Options:')
    .option('--cluster <name>', 'name of the cluster; by default the program’s, or the only one')
    .option('--state-dir <dir>', 'keys and history; by default ~/.local/state/quorumshift')
    .option(
      '--trust-local-users',
      'run although other users of this machine can reach its Temporal server, as on macOS',
    )
    .option(
      '--node-archive <file>',
      'Node’s .tar.gz for servers that cannot run yours, instead of its download',
      repeated,
    )
    .addOption(outputOption())
    .addHelpText('after', help)
    // The command's modules do not load on every system.
    .hook('preAction', () => requireMigrateSystem(command.opts()))
    .action(run(({ migrate }) => migrate));
}
