/** `quorumshift start`: begins a migration, or finds the one with the same id. */
import { Option, type Command } from 'commander';

import { migrationDefaults } from '../../core/migration/migration-defaults.ts';
import { addSideOptions } from '../options/instance-options.ts';
import {
  outputOption,
  stateDirOption,
  parseBytes,
  parseCount,
  parseSeconds,
} from '../text/output.ts';
import { replicaStates } from '../watch/watched-replica.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addWatchOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/start.ts'));

export function addStartOptions(command: Command): Command {
  const sided = addSideOptions(addSideOptions(command, 'source'), 'target');
  return addConnectionOptions(sided)
    .argument('<replica>', '<cluster>/<member>')
    .option('--source <uri>', 'where its storage is, such as local:///data/a')
    .option('--target <uri>', 'where it goes, such as rocksdb:///data/b')
    .requiredOption('--host <name>', 'its machine, by the name in the agent’s configuration')
    .option('--id <id>', 'id of the migration; a second start with the same id finds it')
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
    .addOption(
      new Option('--mode <mode>', 'by default live if a storage host serves it').choices([
        'live',
        'stopped',
      ]),
    )
    .option('--binary', 'upgrade its program by the hook "replace"; its storage stays')
    .addOption(stateDirOption())
    .option(
      '--probe-every <seconds>',
      'how often the probe runs in the soak; 0: never',
      parseSeconds,
      migrationDefaults.probeEverySeconds,
    )
    .option(
      '--validate-every <seconds>',
      'live: how often both sides are compared in the soak; 0: never',
      parseSeconds,
      migrationDefaults.validateEverySeconds,
    )
    .option(
      '--proof-max-age <seconds>',
      'live: the cutover needs a proof that is not older',
      parseSeconds,
    )
    .option('--append-p99 <ms>', 'live: a slower append p99 counts as a failed probe', parseCount)
    .option(
      '--probe-failures <count>',
      'roll back after so many failed probes in a row; 0: never',
      parseCount,
      migrationDefaults.probeFailures,
    )
    .option('--delete-source', 'delete the source at finalize, instead of moving it aside')
    .option(
      '--throttle <bytes>',
      'limit for copies and comparisons, in bytes per second',
      parseBytes,
    )
    .option('--standalone', 'do not wait for the lock of the group: you answer for the group')
    .option('--note <text>', 'why --standalone is safe; for the audit log')
    .option('--group <id>', 'group id, where a store is shared (braft: <group>_<idx>)')
    .addOption(outputOption());
}

export function addCommands(program: Command): void {
  const command = program
    .command('start')
    .description('migrate a replica: live if a storage host serves it, else stopped')
    .addHelpText(
      'after',
      '\nExamples:\n  quorumshift start kv/n1 --host m1 --source local:///data/a --target rocksdb:///data/b\n  quorumshift start kv/n1 --host m1 --binary',
    );
  addWatchOptions(addStartOptions(command), { flags: '--wait', states: replicaStates }).action(
    run(({ start }) => start),
  );
}
