/** `quorumshift cluster`: migrates a group's members one at a time, and steers that rollout. */
import type { Command } from 'commander';

import { clusterRequests } from '../../client/steering-requests.ts';
import { outputOption, parseListLimit } from '../text/output.ts';
import { clusterStates } from '../watch/watched-cluster.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addRolloutInput,
  addWatchOptions,
} from './shared-options.ts';
import { addSteering } from './steering.ts';

const load = () => import('../commands/cluster.ts');
const run = onDemand(load);

export function addCommands(program: Command): void {
  const cluster = program
    .command('cluster')
    .description('migrate a Raft group, member by member, without endangering its quorum');
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(cluster.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift cluster ${`${name} ${example}`.trim()}`);
  const onCluster = (name: string, description: string, rest = '') =>
    command(name, description, `kv ${rest}`).argument(
      '<cluster>',
      'the cluster’s name in the inventory',
    );
  const files = '--inventory inventory.yaml --policy policy.yaml';
  const withInput = (name: string, description: string) =>
    addControlStoreOptions(addRolloutInput(onCluster(name, description, files))).option(
      '--id <id>',
      'id of the rollout; the same id continues it',
    );

  withInput('plan', 'run every check and show what start would do; changes nothing').action(
    run(({ plan }) => plan),
  );
  const starting = withInput('start', 'start a rollout, or continue the one with the same id');
  addWatchOptions(starting, { flags: '--wait', states: clusterStates }).action(
    run(({ start }) => start),
  );
  const watching = onCluster(
    'status',
    'show the state of each member, and why it waits',
    '--watch --timeout 12h',
  ).option('-v, --verbose', 'also show each member’s storage, migration and Raft role');
  addWatchOptions(watching, { flags: '-w, --watch', states: clusterStates }).action(
    run(({ status }) => status),
  );
  command('list', 'list cluster rollouts: running ones first, then the last to end', '--limit 10')
    .option('--limit <n>', 'maximum number of results', parseListLimit, 50)
    .action(run(({ list }) => list));
  addSteering(clusterRequests, { declare: onCluster, states: clusterStates, load });
}
