/**
 * Watching and steering: `status`, `list`, `pause`, `resume`, `approve`, `throttle`, `rollback`, …
 */
import { Argument, Option, type Command } from 'commander';

import { lossNames } from '../../core/migration/losses.ts';
import {
  outputOption,
  hostSocketOption,
  stateDirOption,
  parseListLimit,
  parseLimit,
} from '../text/output.ts';
import { replicaStates } from '../watch/watched-replica.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addWatchOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/operate.ts'));

export function addCommands(program: Command): void {
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(program.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift ${`${name} ${example}`.trim()}`);
  const onReplica = (name: string, description: string, rest = '') =>
    command(name, description, `kv/n1 ${rest}`).argument('<replica>', '<cluster>/<member>');

  const status = onReplica(
    'status',
    'show the step, why it waits, and what is safe to do',
    '--watch --timeout 30m',
  );
  addWatchOptions(status, { flags: '-w, --watch', states: replicaStates })
    .option('--local', 'from the record on this machine, without Temporal')
    .option('--config <file>', "the agent's configuration, in place of --state-dir and --socket")
    .addOption(hostSocketOption())
    .addOption(stateDirOption())
    .action(onDemand(() => import('../commands/status.ts'))((module) => module.status));
  command('list', 'migrations, newest first', '--limit 10')
    .option('--limit <n>', 'how many at most', parseListLimit, 50)
    .action(run(({ list }) => list));
  onReplica('pause', 'stop before the next step; copies stop at once').action(
    run(({ pause }) => pause),
  );
  onReplica('resume', 'end a pause, or try again what waits for you')
    .option(
      '--from-record',
      'continue from the record on this machine by a new workflow; needs Temporal',
    )
    .addOption(stateDirOption())
    .action(run(({ resume }) => resume));
  onReplica('approve', 'approve the cutover on the proof that status shows', '--proof <digest>')
    .requiredOption('--proof <digest>', 'digest of the proof')
    .action(run(({ approve }) => approve));
  onReplica('throttle', 'limit copies and comparisons', '50MiB')
    .argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit', parseLimit)
    .action(run(({ throttle }) => throttle));
  onReplica('rollback', 'go back to the source; loses nothing', '--reason "too slow"')
    .option('--reason <text>', 'for the audit log', 'operator')
    .option('--from-record', 'if its workflow is gone: go back by a new one; needs Temporal')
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
    .addArgument(new Argument('<loss>', 'as the status names it').choices(lossNames))
    .option('--reason <text>', 'for the audit log', 'operator')
    .action(run(({ accept }) => accept));
  onReplica('complete', 'finalize: move the source aside; ends rollback')
    .alias('finalize')
    .option('--yes', 'do not ask for the name')
    .action(run(({ complete }) => complete));
  onReplica(
    'abandon',
    'end the workflow and leave the machine as it is; resume --from-record continues',
  )
    .option('--machine-lost <name>', 'the machine will not come back')
    .option('--reason <text>', 'for the audit log')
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
