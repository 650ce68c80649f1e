/** `quorumshift fleet`: migrates many clusters in waves, and steers that rollout. */
import type { Command } from 'commander';

import { fleetRequests } from '../../client/steering-requests.ts';
import { outputOption, parseListLimit } from '../text/output.ts';
import { fleetStates } from '../watch/watched-fleet.ts';
import { addDiscovery } from './discovery.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addRolloutInput,
  addSelection,
  addWatchOptions,
  measureOption,
} from './shared-options.ts';
import { addFleetHealth } from './fleet-health.ts';
import { addSteering } from './steering.ts';

const load = () => import('../commands/fleet.ts');
const run = onDemand(load);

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
  const files = '--inventory inventory.yaml --policy policy.yaml';

  const planning = onFleet(
    'plan',
    'show the order, waves, machines, sizes and time; changes nothing',
    files,
  );
  addControlStoreOptions(addSelection(addDiscovery(addRolloutInput(planning))))
    .addOption(measureOption())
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
  addSteering(fleetRequests, { declare: onFleet, states: fleetStates, load });
  const pinning = onFleet(
    'pin',
    'store a pinned configuration again that the store has lost',
    files,
  );
  addRolloutInput(pinning, 'required, because this command does not use the API');
  addControlStoreOptions(addSelection(pinning)).action(
    onDemand(() => import('../commands/fleet-pin.ts'))(({ pin }) => pin),
  );
  addFleetHealth(fleet);
}
