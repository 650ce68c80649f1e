/** `quorumshift replica …`: replicas that this machine's storage host serves, and their mirrors. */
import { Option, type Command } from 'commander';

import { outputOption, hostSocketOption, parseBytes } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/replica.ts'));

const lostHelp =
  'give up the previous primary, even if its disk is missing or it has writes of its own';

export function addCommands(program: Command): void {
  const replica = program
    .command('replica')
    .description("manage the replicas that this machine's storage host serves");
  const command = (name: string, description: string, example: string) =>
    replica
      .command(name)
      .description(description)
      .addOption(hostSocketOption())
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift replica ${name} ${example}`.trimEnd());
  const named = (name: string, description: string, example = 'kv/n1') =>
    command(name, description, example).argument('<replica>', '<cluster>/<member>');

  command(
    'list',
    'list the replicas with their family, mirror, range, write rate and lag',
    '',
  ).action(run(({ list }) => list));
  named('show', 'show a replica’s location, mirror, range, term and epoch').action(
    run(({ show }) => show),
  );
  named(
    'mirror',
    'copy a running replica to a second instance, and begin dual write',
    'kv/n1 rocksdb:///data/b',
  )
    .argument('<uri>', 'URI of the mirror')
    .option('--limit <bytes>', 'limit the copy to this many bytes per second', parseBytes)
    .action(run(({ mirror }) => mirror));
  named('prove', 'compare what has changed on both instances since the last proof')
    .option('--full', 'compare everything')
    .action(run(({ prove }) => prove));
  named('cutover', 'make the mirror the primary, based on the last proof').action(
    run(({ cutover }) => cutover),
  );
  named('finalize', 'end dual write and move the previous primary aside')
    .option('--delete', 'delete it instead')
    .option('--lost', lostHelp)
    .action(run(({ finalize }) => finalize));
  named(
    'promote',
    'continue from the mirror alone, after the primary was lost',
    'kv/n1 --reason "the disk of its primary is gone"',
  )
    .requiredOption('--reason <text>', 'reason to record in the audit log')
    .addOption(
      new Option('--side <side>', 'which side to continue from')
        .choices(['mirror', 'primary'])
        .default('mirror'),
    )
    .option('--accept-loss', 'even if the other side is newer, whose later writes are then lost')
    .action(run(({ promote }) => promote));
  named('drop', 'detach and delete the mirror, or the remains of a failed one')
    .option('--lost', lostHelp)
    .action(run(({ drop }) => drop));
  named('release', 'hand a replica back to its process permanently, and print its location').action(
    run(({ release }) => release),
  );
  named(
    'delete',
    'delete an unused replica with all its data; its node then starts empty',
    'kv/n1 --reason "its group was removed"',
  )
    .requiredOption('--reason <text>', 'reason to record in the audit log')
    .option('--yes', 'do not ask for confirmation')
    .action(run(({ deleteReplica }) => deleteReplica));
}
