/** `quorumshift fleet`: migrates many clusters in waves, and steers that rollout. */
import type { Command } from 'commander';

import { outputOption, parseCount, parseListLimit, parseLimit } from '../text/output.ts';
import { fleetStates } from '../watch/watched-fleet.ts';
import { addDiscovery } from './discovery.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addRolloutInput,
  addSelection,
  addWatchOptions,
  allowOption,
} from './shared-options.ts';
import { addFleetHealth } from './fleet-health.ts';

const run = onDemand(() => import('../commands/fleet.ts'));

/** The default number of clusters whose agents a plan queries. */
const measuredClusters = 5;

export function addCommands(program: Command): void {
  const fleet = program
    .command('fleet')
    .description('migrate many clusters: a canary, then growing waves, within a failure budget');
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(fleet.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift fleet ${`${name} ${example}`.trim()}`);
  const onFleet = (name: string, description: string, rest = '') =>
    command(name, description, `prod ${rest}`).argument(
      '<fleet>',
      'a name of your choice for the fleet',
    );
  const awaited = (name: string, description: string, rest = '') =>
    addWatchOptions(onFleet(name, description, rest), { flags: '--wait', states: fleetStates });
  const files = '--inventory inventory.yaml --policy policy.yaml';

  const planning = onFleet(
    'plan',
    'show the order, waves, machines, sizes and time; changes nothing',
    files,
  );
  addControlStoreOptions(addSelection(addDiscovery(addRolloutInput(planning))))
    .option(
      '--measure <n>',
      'number of clusters whose agents are asked for sizes',
      parseCount,
      measuredClusters,
    )
    .action(run(({ plan }) => plan));
  const start = onFleet('start', 'start a rollout, or continue the one with the same id', files);
  const given = addControlStoreOptions(addSelection(addDiscovery(addRolloutInput(start))));
  addWatchOptions(given, { flags: '--wait', states: fleetStates })
    .option('--id <id>', 'id of the rollout; the same id continues it')
    .action(run(({ startFleet }) => startFleet));
  const watching = onFleet(
    'status',
    'show waves, clusters and members, and why each waits',
    '--watch --timeout 7d',
  ).option('-v, --verbose', 'also show each member’s storage, migration and Raft role');
  addWatchOptions(watching, { flags: '-w, --watch', states: fleetStates }).action(
    run(({ status }) => status),
  );
  command('list', 'list fleet rollouts: running ones first, then the last to end', '--limit 10')
    .option('--limit <n>', 'maximum number of results', parseListLimit, 50)
    .action(run(({ list }) => list));
  onFleet('pause', 'start no further cluster, and pause those in progress').action(
    run(({ pause }) => pause),
  );
  awaited('resume', 'continue after a pause or a stop, and retry what failed')
    .addOption(allowOption())
    .action(run(({ resume }) => resume));
  onFleet('approve', 'approve the next wave').action(run(({ approve }) => approve));
  onFleet('throttle', 'limit the rate of each member’s copies and comparisons', '50MiB')
    .argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit', parseLimit)
    .action(run(({ throttle }) => throttle));
  onFleet('stop', 'emergency stop: start nothing and pause everything', '--reason "outage"')
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .action(run(({ stop }) => stop));
  onFleet('skip', 'skip a cluster that has not started or has failed', 'c17')
    .argument('<cluster>')
    .action(run(({ skip }) => skip));
  awaited('rollback', 'roll back every cluster that is not finalized, the most recent first')
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .action(run(({ rollback }) => rollback));
  awaited('finalize', 'finalize all soaking clusters; no rollback is possible afterwards')
    .alias('complete')
    .option('--yes', 'do not ask for confirmation')
    .action(run(({ finalize }) => finalize));
  onFleet('abandon', 'end the rollout; clusters that have started continue independently')
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .action(run(({ abandon }) => abandon));
  const pinning = onFleet(
    'pin',
    'store a pinned configuration again that the store has lost',
    files,
  );
  addControlStoreOptions(addSelection(addRolloutInput(pinning))).action(
    onDemand(() => import('../commands/fleet-pin.ts'))(({ pin }) => pin),
  );
  addFleetHealth(fleet);
}
