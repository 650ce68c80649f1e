/** `quorumshift audit verify|list|export`: who did what, and whether the audit log is complete. */
import { InvalidArgumentError, type Command } from 'commander';

import { outputOption, parseCount } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addApiOption, addControlStoreOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/audit.ts'));

export function addCommands(program: Command): void {
  const audit = program
    .command('audit')
    .description('the audit log of the control plane')
    .addHelpText('after', '\nExample:\n  quorumshift audit verify');
  addControlStoreOptions(audit.command('verify'))
    .description('check that no line was altered, removed, added or moved')
    .option('--file <file>', 'an export, instead of the store')
    .option(
      '--expect <seq:hash>',
      'last line as kept elsewhere: only this shows that the whole log was written anew',
    )
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift audit verify --file audit.jsonl')
    .action(run(({ verify }) => verify));
  addApiOption(addFilters(audit.command('list')))
    .description('its lines, newest first')
    .option('--limit <count>', 'how many at most', parseLimit, 50)
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift audit list --subject cluster/kv')
    .action(run(({ list }) => list));
  addFilters(audit.command('export'))
    .description('its lines as JSON, oldest first; "verify --file" checks a whole export')
    .addHelpText('after', '\nExample:\n  quorumshift audit export > audit.jsonl')
    .action(run(({ exportLines }) => exportLines));
}

function addFilters(command: Command): Command {
  return addControlStoreOptions(command)
    .option('--subject <subject>', 'such as cluster/kv; replica/kv includes its members')
    .option('--by <who>', 'lines of this person or token')
    .option('--action <action>', 'lines of this action')
    .option('--since <time>', 'written since: 2026-07-01, 2026-07-01T10:00Z', parseTime)
    .option('--until <time>', 'written before', parseTime);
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
