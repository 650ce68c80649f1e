/** `quorumshift audit verify|list|export`: who did what, and whether the audit log is complete. */
import { InvalidArgumentError, type Command } from 'commander';

import { outputOption, parseCount } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addApiOption, addControlStoreOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/audit.ts'));

export function addCommands(program: Command): void {
  const audit = program
    .command('audit')
    .description('read and verify the control plane’s audit log')
    .addHelpText('after', '\nExample:\n  quorumshift audit verify');
  addControlStoreOptions(audit.command('verify'))
    .description('check that no line was altered, removed, added or moved')
    .option('--file <file>', 'verify an exported file instead of the store')
    .option(
      '--expect <seq:hash>',
      'a head that you stored elsewhere; detects a log that was rewritten entirely',
    )
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift audit verify --file audit.jsonl')
    .action(run(({ verify }) => verify));
  addApiOption(addFilters(audit.command('list')))
    .description('list audit lines, newest first')
    .option('--limit <count>', 'maximum number of results', parseLimit, 50)
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift audit list --subject cluster/kv')
    .action(run(({ list }) => list));
  addFilters(audit.command('export'))
    .description(
      'print audit lines as JSON, oldest first; "verify --file" checks a complete export',
    )
    .addHelpText('after', '\nExample:\n  quorumshift audit export > audit.jsonl')
    .action(run(({ exportLines }) => exportLines));
}

function addFilters(command: Command): Command {
  return addControlStoreOptions(command)
    .option(
      '--subject <subject>',
      'only lines about this subject, such as kv or cluster/kv; replica/kv includes its members',
    )
    .option('--by <who>', 'only lines of this person or token')
    .option('--action <action>', 'only lines of this action; freeze includes freeze.lift')
    .option(
      '--since <time>',
      'only lines written since this time, such as 2026-07-01 or 2026-07-01T10:00Z',
      parseTime,
    )
    .option('--until <time>', 'only lines written before this time', parseTime);
}

function parseLimit(text: string): number {
  const limit = parseCount(text);
  if (limit < 1 || limit > 1000) throw new InvalidArgumentError('must be 1 to 1000');
  return limit;
}

function parseTime(text: string): string {
  const ms = Date.parse(text);
  if (Number.isNaN(ms)) throw new InvalidArgumentError('must be a time such as 2026-07-01T10:00Z');
  return new Date(ms).toISOString();
}
