/** `quorumshift start`: begins a migration, or finds the one with the same id. */
import { Option, type Command } from 'commander';

import { migrationDefaults } from '../../core/migration/migration-defaults.ts';
import { addSideOptions } from '../options/instance-options.ts';
import {
  outputOption,
  stateDirOption,
  parseCount,
  parseLimit,
  parseSeconds,
} from '../text/output.ts';
import { replicaStates } from '../watch/watched-replica.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addReasonForNote,
  addWatchOptions,
  allowOption,
} from './shared-options.ts';
import { repeated } from './site-options.ts';

const run = onDemand(() => import('../commands/start.ts'));

export function addStartOptions(command: Command): Command {
  const sided = addSideOptions(addSideOptions(command, 'source'), 'target');
  addConnectionOptions(sided)
    .argument('<replica>', '<cluster>/<member>')
    .option('--source <uri>', 'URI of the current storage, such as local:///data/a')
    .option('--target <uri>', 'URI of the new storage, such as rocksdb:///data/b')
    .option('--compact', 'rewrite the source in place, to free its unused space; needs no target')
    .requiredOption(
      '--host <name>',
      'the replica’s machine, as "host" in the agent’s configuration names it',
    )
    .option('--id <id>', 'id of the migration; a second start with the same id finds the first')
    .addOption(
      new Option('--approval <kind>', 'whether the cutover waits for approval')
        .choices(['none', 'manual'])
        .default(migrationDefaults.approval),
    )
    .option(
      '--soak <seconds>',
      'time on the target before finalize',
      parseSeconds,
      migrationDefaults.soakSeconds,
    )
    .addOption(
      new Option('--finalize <kind>', 'whether finalize waits for an operator')
        .choices(['manual', 'auto'])
        .default(migrationDefaults.finalize),
    )
    .option('--delete-source', 'delete the source at finalize, instead of moving it aside')
    .option(
      '--throttle <bytes>',
      'limit for copies and comparisons per second, such as 50MiB; "none" is no limit',
      // Commander would replace null by an empty text.
      (text: string) => parseLimit(text) ?? false,
    )
    .optionsGroup('Special cases:')
    .addOption(
      new Option(
        '--mode <mode>',
        'live or stopped; by default live if a storage host serves the replica',
      ).choices(['live', 'stopped']),
    )
    .option('--binary', 'upgrade the program with the "replace" hook, and move no storage')
    .option('--small-group', 'stop one of two voters, although writes fail meanwhile')
    .option('--no-undo-failed-start', 'wait for an operator if the node fails on its target')
    .option('--no-rescue', 'leave a stopped node down while the control plane is unreachable')
    .addOption(stateDirOption())
    .optionsGroup('Health probes:')
    .option(
      '--probe-every <seconds>',
      'interval of probes during the soak; 0 disables them',
      parseSeconds,
      migrationDefaults.probeEverySeconds,
    )
    .option(
      '--probe-failures <count>',
      'roll back after this many consecutive failed probes; 0 never rolls back',
      parseCount,
      migrationDefaults.probeFailures,
    )
    .optionsGroup('Gates of the control plane, each repeatable:')
    .option('--gate-before <name>', 'must pass before the stop or the live cutover', repeated)
    .option('--gate-soak <name>', 'is asked at each probe interval of the soak', repeated)
    .option('--gate-finalize <name>', 'must pass before finalize', repeated)
    .optionsGroup('For a live migration:')
    .option(
      '--validate-every <seconds>',
      'live only: interval of comparisons during the soak; 0 disables them',
      parseSeconds,
      migrationDefaults.validateEverySeconds,
    )
    .option(
      '--proof-max-age <seconds>',
      'live only: maximum age of the proof at the cutover',
      parseSeconds,
    )
    .option(
      '--append-p99 <ms>',
      'live only: a higher append p99 counts as a failed probe',
      parseCount,
    )
    .optionsGroup('To override a check:')
    .addOption(allowOption())
    .option(
      '--standalone',
      'do not wait for the group’s lock; you must make sure that the group can lose this member',
    )
    .option('--note <text>', 'why --standalone is safe; recorded in the audit log');
  return addReasonForNote(command)
    .optionsGroup('Options:')
    .option('--group <id>', 'group id, if several groups share a store (braft: <group>_<idx>)')
    .addOption(outputOption());
}

export function addCommands(program: Command): void {
  const command = program
    .command('start')
    .description('migrate a replica: live if a storage host serves it, otherwise stopped')
    .addHelpText(
      'after',
      '\nExamples:\n  quorumshift start kv/n1 --host m1 --source local:///data/a --target rocksdb:///data/b\n  quorumshift start kv/n1 --host m1 --binary',
    );
  addWatchOptions(addStartOptions(command), { flags: '--wait', states: replicaStates }).action(
    run(({ start }) => start),
  );
}
