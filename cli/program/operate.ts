/**
 * Watching and steering: `status`, `list`, `pause`, `resume`, `approve`, `throttle`, `rollback`, …
 */
import { Argument, Option, type Command } from 'commander';

import { lossNames } from '../../core/migration/losses.ts';
import { overrideNames } from '../../core/migration/overrides.ts';
import {
  outputOption,
  hostSocketOption,
  stateDirOption,
  parseListLimit,
  parseLimit,
} from '../text/output.ts';
import { replicaStates } from '../watch/watched-replica.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addWatchOptions, allowOption } from './shared-options.ts';

const run = onDemand(() => import('../commands/operate.ts'));

export function addCommands(program: Command): void {
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(program.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift ${`${name} ${example}`.trim()}`);
  const onReplica = (name: string, description: string, rest = '') =>
    command(name, description, `kv/n1 ${rest}`).argument('<replica>', '<cluster>/<member>');
  const awaited = (name: string, description: string, rest = '') =>
    addWatchOptions(onReplica(name, description, rest), { flags: '--wait', states: replicaStates });

  const status = onReplica(
    'status',
    'show the phase, why it waits, and what is safe to do',
    '--watch --timeout 30m',
  );
  addWatchOptions(status, { flags: '-w, --watch', states: replicaStates })
    .option('-v, --verbose', 'also show the steps, the proof and the record’s counters')
    .option('--local', 'read the record on this machine, without Temporal')
    .option(
      '--config <file>',
      "the agent's configuration file, instead of --state-dir and --socket",
    )
    .addOption(hostSocketOption())
    .addOption(stateDirOption())
    .action(onDemand(() => import('../commands/status.ts'))((module) => module.status));
  command('list', 'list migrations: running ones first, then the last to end', '--limit 10')
    .option('--limit <n>', 'maximum number of results', parseListLimit, 50)
    .action(run(({ list }) => list));
  onReplica('pause', 'stop before the next step, and suspend copies immediately').action(
    run(({ pause }) => pause),
  );
  awaited('resume', 'continue after a pause, or retry a failed step')
    .addOption(allowOption(overrideNames))
    .option(
      '--from-record',
      'start a new workflow that continues from the record on this machine; needs Temporal',
    )
    .addOption(stateDirOption())
    .action(run(({ resume }) => resume));
  onReplica('approve', 'approve the cutover for the proof that status shows', '--proof <digest>')
    .requiredOption('--proof <digest>', 'digest of the proof')
    .action(run(({ approve }) => approve));
  onReplica('throttle', 'limit the rate of copies and comparisons', '50MiB')
    .argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit', parseLimit)
    .action(run(({ throttle }) => throttle));
  awaited('rollback', 'return to the source without losing writes', '--reason "too slow"')
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .option(
      '--from-record',
      'start a new workflow for the rollback, if the old one is gone; needs Temporal',
    )
    .addOption(
      new Option(
        '--cancel',
        'cancel the rollback of a stopped replica; it stays on the target',
      ).conflicts('fromRecord'),
    )
    .addOption(stateDirOption())
    .action(run(({ rollback }) => rollback));
  onReplica(
    'accept',
    'accept a loss that the status offers after a disk was lost, wiped or restored',
    'source-lost --reason "the old disk was replaced"',
  )
    .addArgument(new Argument('<loss>', 'a loss that the status offers').choices(lossNames))
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .action(run(({ accept }) => accept));
  awaited(
    'finalize',
    'keep the target and move the source aside; no rollback is possible afterwards',
  )
    .alias('complete')
    .addOption(allowOption(['unhealthy-node', 'reverted-setting']))
    .addOption(stateDirOption())
    .option('--yes', 'do not ask for confirmation')
    .action(run(({ finalize }) => finalize));
  onReplica(
    'abandon',
    'end the workflow and leave the machine unchanged; resume --from-record continues it',
  )
    .option('--machine-lost <name>', 'declare the machine permanently lost')
    .option('--reason <text>', 'reason to record in the audit log')
    .action(run(({ abandon }) => abandon));
  program
    .command('repair-record')
    .description('restore a damaged binding record on this machine from its copy')
    .argument('<replica>', '<cluster>/<member>')
    .addOption(stateDirOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift repair-record kv/n1')
    .action(run(({ repair }) => repair));
}
