/** `quorumshift fleet`: many clusters in waves, and how that is steered. */
import type { Command } from 'commander';

import { outputOption, parseCount, parseListLimit, parseLimit } from '../text/output.ts';
import { fleetStates } from '../watch/watched-fleet.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addRolloutInput,
  addSelection,
  addWatchOptions,
} from './shared-options.ts';

const run = onDemand(() => import('../commands/fleet.ts'));

/** Clusters that a plan asks the agents about, if nothing else is said. */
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
    command(name, description, `prod ${rest}`).argument('<fleet>', 'a name of your choice');
  const files = '--inventory inventory.yaml --policy policy.yaml';

  const planning = onFleet('plan', 'order, waves, machines, sizes, time; changes nothing', files);
  addSelection(addRolloutInput(planning))
    .option('--measure <n>', 'ask the agents of so many clusters', parseCount, measuredClusters)
    .action(run(({ plan }) => plan));
  const start = onFleet('start', 'begin a rollout, or continue the one with the same id', files);
  const given = addControlStoreOptions(addSelection(addRolloutInput(start)));
  addWatchOptions(given, { flags: '--wait', states: fleetStates })
    .option('--id <id>', 'id of the rollout; the same id continues it')
    .action(run(({ startFleet }) => startFleet));
  const watching = onFleet(
    'status',
    'show waves, clusters and members, and why each waits',
    '--watch --timeout 7d',
  );
  addWatchOptions(watching, { flags: '-w, --watch', states: fleetStates }).action(
    run(({ status }) => status),
  );
  command('list', 'rollouts of fleets, newest first', '--limit 10')
    .option('--limit <n>', 'how many at most', parseListLimit, 50)
    .action(run(({ list }) => list));
  onFleet('pause', 'begin no cluster, and pause those under way').action(run(({ pause }) => pause));
  onFleet('resume', 'end a pause or a stop, and try again what failed').action(
    run(({ resume }) => resume),
  );
  onFleet('approve', 'allow the next wave').action(run(({ approve }) => approve));
  onFleet('throttle', 'limit copies and comparisons of each member', '50MiB')
    .argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit', parseLimit)
    .action(run(({ throttle }) => throttle));
  onFleet('stop', 'emergency stop: nothing begins, everything pauses', '--reason "outage"')
    .option('--reason <text>', 'for the audit log', 'operator')
    .action(run(({ stop }) => stop));
  onFleet('skip', 'leave out a cluster that has not begun, or has failed', 'c17')
    .argument('<cluster>')
    .action(run(({ skip }) => skip));
  onFleet('rollback', 'roll back every cluster that is not final, the latest first')
    .option('--reason <text>', 'for the audit log', 'operator')
    .action(run(({ rollback }) => rollback));
  onFleet('complete', 'finalize all clusters that soak; ends their rollback')
    .alias('finalize')
    .option('--yes', 'do not ask for the name')
    .action(run(({ complete }) => complete));
}
