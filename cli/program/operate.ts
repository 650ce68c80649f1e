/**
 * Watching and steering: `status`, `list`, `pause`, `resume`, `approve`, `throttle`, `rollback`, …
 */
import { Option, type Command } from 'commander';

import { migrationRequests } from '../../client/steering-requests.ts';
import { outputOption, hostSocketOption, stateDirOption, parseListLimit } from '../text/output.ts';
import { replicaStates } from '../watch/watched-replica.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addWatchOptions, liftOption } from './shared-options.ts';
import { addSteering, reasonOption } from './steering.ts';

const load = () => import('../commands/operate.ts');
const run = onDemand(load);

function configOption(): Option {
  return new Option(
    '--config <file>',
    "for --local, the agent's configuration file instead of --state-dir",
  );
}

export function addCommands(program: Command): void {
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(program.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift ${`${name} ${example}`.trim()}`);
  const onReplica = (name: string, description: string, rest = '') =>
    command(name, description, `kv/n1 ${rest}`).argument('<replica>', '<cluster>/<member>');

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
  addSteering(migrationRequests, {
    declare: onReplica,
    states: replicaStates,
    load,
    options: {
      pause: [
        new Option('--local', 'pause it on this machine, without Temporal, until "resume --local"'),
        stateDirOption(),
        configOption(),
      ],
      resume: [
        new Option('--local', 'lift the pause that "pause --local" gave on this machine').conflicts(
          ['lift', 'ifInterrupted', 'fromRecord', 'allow', 'wait'],
        ),
        configOption(),
        new Option(
          '--from-record',
          'start a new workflow that continues from the record on this machine; needs Temporal',
        ).conflicts('ifInterrupted'),
        stateDirOption(),
      ],
      rollback: [
        new Option(
          '--from-record',
          'start a new workflow for the rollback, if the old one is gone; needs Temporal',
        ),
        liftOption('with --from-record: undo the abandon with this id'),
        new Option('--cancel', migrationRequests['cancel-rollback'].description).conflicts(
          'fromRecord',
        ),
        stateDirOption(),
      ],
      finalize: [stateDirOption()],
      abandon: [
        new Option('--machine-lost <name>', 'declare the machine permanently lost'),
        reasonOption(),
      ],
    },
  });
  program
    .command('repair-record')
    .description('restore a damaged binding record on this machine from its copy')
    .argument('<replica>', '<cluster>/<member>')
    .addOption(stateDirOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift repair-record kv/n1')
    .action(run(({ repair }) => repair));
}
