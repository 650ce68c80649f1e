/** `quorumshift cluster`: migrates a group's members one at a time, and steers that rollout. */
import type { Command } from 'commander';

import { overrideNames } from '../../core/migration/overrides.ts';
import { outputOption, parseListLimit, parseLimit } from '../text/output.ts';
import { clusterStates } from '../watch/watched-cluster.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addRolloutInput,
  addWatchOptions,
  allowOption,
} from './shared-options.ts';

const run = onDemand(() => import('../commands/cluster.ts'));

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
  const awaited = (name: string, description: string, rest = '') =>
    addWatchOptions(onCluster(name, description, rest), { flags: '--wait', states: clusterStates });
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
  onCluster('pause', 'start no further member or cutover, and suspend copies').action(
    run(({ pause }) => pause),
  );
  awaited('resume', 'continue after a pause, or retry what failed')
    .addOption(allowOption(overrideNames))
    .action(run(({ resume }) => resume));
  onCluster('approve', 'approve the cutovers').action(run(({ approve }) => approve));
  onCluster('throttle', 'limit the rate of copies and comparisons', '50MiB')
    .argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit', parseLimit)
    .action(run(({ throttle }) => throttle));
  onCluster('skip', 'skip a member', 'n2')
    .argument('<member>')
    .action(run(({ skip }) => skip));
  awaited('rollback', 'roll back all members, the most recent first', '--reason "too slow"')
    .option(
      '--member <name>',
      'roll back only this member; the rollout then waits for your decision',
    )
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .action(run(({ rollback }) => rollback));
  awaited('finalize', 'finalize all soaking members; no rollback is possible afterwards')
    .alias('complete')
    .addOption(allowOption(['unhealthy-node', 'reverted-setting']))
    .option('--yes', 'do not ask for confirmation')
    .action(run(({ finalize }) => finalize));
  onCluster('abandon', 'end the rollout; its members’ migrations continue independently')
    .option('--reason <text>', 'reason to record in the audit log', 'operator')
    .action(run(({ abandon }) => abandon));
}
