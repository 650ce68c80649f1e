/** `quorumshift replica …`: replicas that this machine's storage host serves, and their mirrors. */
import { Option, type Command } from 'commander';

import { outputOption, hostSocketOption, parseBytes } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/replica.ts'));

const lostHelp = "the previous primary's disk is lost for good: continue without it";

export function addCommands(program: Command): void {
  const replica = program
    .command('replica')
    .description("replicas that this machine's storage host serves");
  const command = (name: string, description: string, example: string) =>
    replica
      .command(name)
      .description(description)
      .addOption(hostSocketOption())
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift replica ${name} ${example}`.trimEnd());
  const named = (name: string, description: string, example = 'kv/n1') =>
    command(name, description, example).argument('<replica>', '<cluster>/<member>');

  command('list', 'every replica, one line each: family, mirror, range, rate, lag', '').action(
    run(({ list }) => list),
  );
  named('show', 'one replica: its place, mirror, range, term and epoch').action(
    run(({ show }) => show),
  );
  named(
    'mirror',
    'copy it to a second instance while it is written, and begin dual write',
    'kv/n1 rocksdb:///data/b',
  )
    .argument('<uri>', 'place of the mirror')
    .option('--limit <bytes>', 'bytes per second of the copy', parseBytes)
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
    .requiredOption('--reason <text>', 'for the audit log')
    .addOption(
      new Option('--side <side>', 'which side to continue from')
        .choices(['mirror', 'primary'])
        .default('mirror'),
    )
    .action(run(({ promote }) => promote));
  named('drop', 'remove and delete the mirror, or what a failed one left')
    .option('--lost', lostHelp)
    .action(run(({ drop }) => drop));
  named('release', 'give a replica back to its process for good, and print where it lies').action(
    run(({ release }) => release),
  );
  named(
    'delete',
    'delete a replica that no process uses, with all its data; its node starts empty then',
    'kv/n1 --reason "its group was removed"',
  )
    .requiredOption('--reason <text>', 'for the audit log')
    .option('--yes', 'do not ask for the name')
    .action(run(({ deleteReplica }) => deleteReplica));
}
