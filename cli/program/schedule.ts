/** `quorumshift schedule`: fleets that are rolled out by themselves. */
import { Option, type Command } from 'commander';

import { outputOption, parseListLimit, parseDuration } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addRolloutInput,
  addSelection,
} from './shared-options.ts';

const run = onDemand(() => import('../commands/schedule.ts'));

export function addCommands(program: Command): void {
  const schedule = program.command('schedule').description('migrate fleets at set times');
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(schedule.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift schedule ${`${name} ${example}`.trim()}`);
  const onSchedule = (name: string, description: string, rest = '') =>
    command(name, description, `weekly ${rest}`).argument('<schedule>', 'its name');
  const note = new Option('--note <text>', 'why; shown with the schedule').default('');

  const creation = onSchedule(
    'create',
    'schedule rollouts that follow the present inventory and policy',
    '--fleet prod --cron "0 22 * * sat" --inventory inventory.yaml --policy policy.yaml',
  );
  addControlStoreOptions(addSelection(addRolloutInput(creation)))
    .requiredOption('--fleet <name>', 'the fleet that is rolled out')
    .addOption(
      new Option('--cron <expressions...>', 'such as "0 22 * * sat"').conflicts(['every', 'at']),
    )
    .addOption(
      new Option('--every <interval>', 'such as 12h, 7d').argParser(parseInterval).conflicts('at'),
    )
    .option('--at <time>', 'once, such as 2030-01-31T22:00:00Z')
    .option('--time-zone <name>', 'of cron expressions', 'UTC')
    .addOption(
      new Option('--overlap <policy>', 'what a run does while the fleet is still being migrated')
        .choices(['skip', 'buffer-one'])
        .default('skip'),
    )
    .option('--paused', 'begin paused')
    .addOption(note)
    .action(run(({ create }) => create));
  command('list', 'every schedule: next run, missed runs')
    .option('--limit <n>', 'how many at most', parseListLimit, 100)
    .action(run(({ list }) => list));
  onSchedule('show', 'one schedule: next and recent runs, missed ones').action(
    run(({ show }) => show),
  );
  onSchedule('pause', 'begin no run; one that is under way goes on', '--note "freeze"')
    .addOption(note)
    .action(run(({ pause }) => pause));
  onSchedule('resume', 'begin runs again')
    .addOption(note)
    .action(run(({ resume }) => resume));
  onSchedule('trigger', 'begin a run now').action(run(({ trigger }) => trigger));
  onSchedule('delete', 'delete it; rollouts that it has started go on').action(
    run(({ remove }) => remove),
  );
}

/** In seconds. */
function parseInterval(text: string): number {
  return parseDuration(text) / 1000;
}
