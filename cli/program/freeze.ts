/** `quorumshift freeze create|list|lift`: keeps new work from starting. */
import { Option, type Command } from 'commander';

import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addControlStoreOptions } from './shared-options.ts';
import { repeated } from './site-options.ts';

const run = onDemand(() => import('../commands/freeze.ts'));

const incident = 'quorumshift freeze create --all --reason "incident 4211"';
const dates =
  'quorumshift freeze create --label env=prod --from 2027-11-25 --until 2027-11-30 --time-zone Europe/Berlin --reason sale';

export function addCommands(program: Command): void {
  const freeze = program
    .command('freeze')
    .description('keep new work from starting, now or on given dates')
    .addHelpText('after', `\nExample:\n  ${incident}`);
  const connected = (name: string): Command =>
    addControlStoreOptions(addConnectionOptions(freeze.command(name))).addOption(outputOption());
  connected('create')
    .description('freeze clusters; a node that is stopped already starts again')
    .addOption(new Option('--all', 'every cluster').conflicts(['cluster', 'label']))
    .addOption(
      new Option('--cluster <name>', 'one cluster; repeat it for a freeze of each')
        .argParser(repeated)
        .conflicts('label'),
    )
    .option(
      '--label <name=value>',
      'the clusters with this label; repeat it to require several',
      repeated,
    )
    .requiredOption('--reason <text>', 'reason that every status shows')
    .option('--name <name>', 'a name, under which a repeated command finds the freeze')
    .option('--from <time>', 'start, such as 2027-11-25 or 2027-11-25T18:00; by default now')
    .option('--until <time>', 'end; a date includes that day; by default until it is lifted')
    .option('--time-zone <name>', 'zone of --from and --until; by default UTC')
    .option('--no-wait', 'return before the freeze is in effect, which may take 75 seconds')
    .addHelpText('after', `\nExamples:\n  ${incident}\n  ${dates}`)
    .action(run(({ create }) => create));
  connected('list')
    .description('list the standing and the coming freezes')
    .addHelpText('after', '\nExample:\n  quorumshift freeze list')
    .action(run(({ list }) => list));
  connected('lift')
    .description('end a freeze; the runs that it holds back then continue')
    .argument('<id>')
    .option('--reason <text>', 'reason to record in the audit log')
    .addHelpText('after', '\nExample:\n  quorumshift freeze lift 5d41402abc4b')
    .action(run(({ lift }) => lift));
}
