/** `quorumshift schedule`: fleet rollouts that start automatically. */
import { Option, type Command } from 'commander';

import { scheduleRequests } from '../../client/schedules/schedule-requests.ts';
import { outputOption, parseListLimit, parseDuration } from '../text/output.ts';
import { fleetStates } from '../watch/watched-fleet.ts';
import { onDemand } from './on-demand.ts';
import {
  addConnectionOptions,
  addControlStoreOptions,
  addReasonForNote,
  addRolloutInput,
  addSelection,
  addWatchOptions,
  allowOption,
  measureOption,
} from './shared-options.ts';

const run = onDemand(() => import('../commands/schedule.ts'));

const whenHeading = 'When it runs:';

export function addCommands(program: Command): void {
  const schedule = program
    .command('schedule')
    .description('compact or migrate fleets at set times');
  const command = (name: string, description: string, example = '') =>
    addConnectionOptions(schedule.command(name).description(description))
      .addOption(outputOption())
      .addHelpText('after', `\nExample:\n  quorumshift schedule ${`${name} ${example}`.trim()}`);
  const onSchedule = (name: string, description: string, rest = '') =>
    command(name, description, `weekly ${rest}`).argument('<schedule>', 'name of the schedule');
  const onRequest = (name: keyof typeof scheduleRequests, rest = '') =>
    onSchedule(name, scheduleRequests[name].description, rest);
  const note = new Option('--note <text>', 'a note that is shown with the schedule').default('');

  const creation = onSchedule(
    'create',
    'schedule rollouts with the current inventory and policy',
    '--fleet prod --cron "0 22 * * sat" --inventory inventory.yaml --policy policy.yaml',
  );
  addTimes(addControlStoreOptions(addSelection(addRolloutInput(creation))))
    .requiredOption('--fleet <name>', 'the fleet to migrate')
    .addOption(timeZoneOption().default('UTC'))
    .addOption(overlapOption().default('skip'))
    .addOption(followOption())
    .option('--paused', 'create the schedule paused')
    .addOption(note)
    .action(run(({ create }) => create));
  const change = onSchedule(
    'update',
    'change the given settings; without any, pin and sign the current inventory',
    '--cron "0 23 * * sun"',
  );
  addTimes(addControlStoreOptions(addSelection(change)))
    .addOption(
      new Option('--all-clusters', 'select every cluster').conflicts(['clusters', 'label']),
    )
    .option('--inventory <file>', 'pin this file instead of the stored inventory')
    .option('--policy <file>', 'replace the policy, including its overrides')
    .addOption(allowOption())
    .option('--fleet <name>', 'the fleet to migrate')
    .addOption(timeZoneOption())
    .addOption(overlapOption())
    .addOption(followOption())
    .option('--no-follow-inventory', 'keep the clusters that are pinned now')
    .option('--note <text>', 'a note that is shown with the schedule')
    .option('--revision <revision>', 'refuse the change if the schedule has another revision')
    .action(run(({ update }) => update));
  addControlStoreOptions(command('list', 'list schedules with their next and missed runs'))
    .option('--limit <n>', 'maximum number of results', parseListLimit, 100)
    .action(run(({ list }) => list));
  addControlStoreOptions(
    onSchedule('show', 'show a schedule’s next runs, and the outcomes of its recent ones'),
  ).action(run(({ show }) => show));
  addControlStoreOptions(
    onSchedule('plan', 'run the checks of the next run, and estimate it; changes nothing'),
  )
    .addOption(measureOption())
    .action(run(({ plan }) => plan));
  addReasonForNote(onRequest('pause', '--reason "freeze"').addOption(note)).action(
    run(({ pause }) => pause),
  );
  addReasonForNote(onRequest('resume').addOption(note)).action(run(({ resume }) => resume));
  addWatchOptions(addControlStoreOptions(onRequest('trigger', '--wait')), {
    flags: '--wait',
    states: fleetStates,
  })
    .option('--reason <text>', 'reason to record in the audit log and the report')
    .action(onDemand(() => import('../commands/schedule-trigger.ts'))(({ trigger }) => trigger));
  addControlStoreOptions(onRequest('delete')).action(run(({ remove }) => remove));
}

function addTimes(command: Command): Command {
  return command
    .optionsGroup(whenHeading)
    .addOption(
      new Option('--cron <expressions...>', 'run at these times, such as "0 22 * * sat"').conflicts(
        ['every', 'at'],
      ),
    )
    .addOption(
      new Option('--every <interval>', 'run at this interval, such as 12h or 7d, counted from 1970')
        .argParser(parseInterval)
        .conflicts('at'),
    )
    .option('--at <time>', 'run once, such as at 2030-01-31T22:00:00Z')
    .optionsGroup('Options:');
}

function timeZoneOption(): Option {
  return new Option('--time-zone <name>', 'time zone of the cron expression').helpGroup(
    whenHeading,
  );
}

function overlapOption(): Option {
  return new Option(
    '--overlap <policy>',
    'what a run does if the previous one is still in progress',
  )
    .choices(['skip', 'buffer-one'])
    .helpGroup(whenHeading);
}

function followOption(): Option {
  return new Option(
    '--follow-inventory',
    'also cover clusters that are enrolled, changed or removed later',
  );
}

/** Parses a duration into seconds. */
function parseInterval(text: string): number {
  return parseDuration(text) / 1000;
}
