/** `quorumshift cluster`: a group's members, one after the other, and how that is steered. */
import type { Command } from 'commander';

import { outputOption, parseListLimit, parseLimit } from '../text/output.ts';
import { clusterStates } from '../watch/watched-cluster.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addRolloutInput, addWatchOptions } from './shared-options.ts';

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
    command(name, description, `kv ${rest}`).argument('<cluster>', 'its name in the inventory');
  const files = '--inventory inventory.yaml --policy policy.yaml';
  const withInput = (name: string, description: string) =>
    addRolloutInput(onCluster(name, description, files)).option(
      '--id <id>',
      'id of the rollout; the same id continues it',
    );

  withInput('plan', 'show what a start would do, with every check; changes nothing').action(
    run(({ plan }) => plan),
  );
  const starting = withInput('start', 'begin a rollout, or continue the one with the same id');
  addWatchOptions(starting, { flags: '--wait', states: clusterStates }).action(
    run(({ start }) => start),
  );
  const watching = onCluster(
    'status',
    'show the state of each member, and why it waits',
    '--watch --timeout 12h',
  );
  addWatchOptions(watching, { flags: '-w, --watch', states: clusterStates }).action(
    run(({ status }) => status),
  );
  command('list', 'rollouts, newest first', '--limit 10')
    .option('--limit <n>', 'how many at most', parseListLimit, 50)
    .action(run(({ list }) => list));
  onCluster('pause', 'begin and cut over no member; copies stop').action(run(({ pause }) => pause));
  onCluster('resume', 'end a pause, or try again what failed').action(run(({ resume }) => resume));
  onCluster('approve', 'allow the cutovers').action(run(({ approve }) => approve));
  onCluster('throttle', 'limit copies and comparisons', '50MiB')
    .argument('<bytes>', 'bytes per second, such as 50MiB; "none" removes the limit', parseLimit)
    .action(run(({ throttle }) => throttle));
  onCluster('skip', 'leave out a member', 'n2')
    .argument('<member>')
    .action(run(({ skip }) => skip));
  onCluster('rollback', 'roll back all members, the newest first', '--reason "too slow"')
    .option('--member <name>', 'only this one; the rollout then waits for your choice')
    .option('--reason <text>', 'for the audit log', 'operator')
    .action(run(({ rollback }) => rollback));
  onCluster('complete', 'finalize all members that soak; ends rollback')
    .alias('finalize')
    .option('--yes', 'do not ask for the name')
    .action(run(({ complete }) => complete));
  onCluster('abandon', 'end the rollout; the migrations of its members go on by themselves')
    .option('--reason <text>', 'for the audit log', 'operator')
    .action(run(({ abandon }) => abandon));
}
