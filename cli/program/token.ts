/** `quorumshift token create|list|revoke|confirm`: who may use the API, and as what. */
import { InvalidArgumentError, Option, type Command } from 'commander';

import { roles } from '../../core/roles.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addControlStoreOptions } from './shared-options.ts';
import { repeated } from './site-options.ts';

const run = onDemand(() => import('../commands/token.ts'));

export function addCommands(program: Command): void {
  const token = program
    .command('token')
    .description('manage API tokens')
    .addHelpText('after', '\nExample:\n  quorumshift token create ci --role operate --expires 30d');
  const stored = (command: Command) => addControlStoreOptions(command).addOption(outputOption());
  stored(token.command('create'))
    .description('create a token; its secret is shown only once')
    .argument('<name>', 'name of its user, such as ci')
    .addOption(
      new Option('--role <role>', 'what the token may do; each role includes those before it')
        .choices(roles)
        .makeOptionMandatory(),
    )
    .option(
      '--label <name=value>',
      'limit its changes to clusters with this label; repeat it to require several',
      repeated,
    )
    .addOption(
      new Option('--expires <time>', 'lifetime, such as 12h or 90d, or never')
        .argParser(parseLifetime)
        .default(lifetimeOf(90, 'd'), '90d'),
    )
    .option('--reason <text>', 'reason to record in the audit log')
    .addHelpText('after', '\nExample:\n  quorumshift token create ci --role operate --expires 30d')
    .action(run(({ create }) => create));
  stored(token.command('list'))
    .description('list tokens, without their secrets')
    .addHelpText('after', '\nExample:\n  quorumshift token list')
    .action(run(({ list }) => list));
  stored(token.command('revoke'))
    .description('revoke a token immediately')
    .argument('<name-or-id>')
    .option('--reason <text>', 'reason to record in the audit log')
    .addHelpText('after', '\nExample:\n  quorumshift token revoke ci --reason "it leaked"')
    .action(run(({ revoke }) => revoke));
  stored(token.command('confirm'))
    .description('make tokens valid again that a restore has suspended')
    .argument('<names-or-ids...>')
    .option('--reason <text>', 'reason to record in the audit log')
    .addHelpText('after', '\nExample:\n  quorumshift token confirm ci prometheus')
    .action(run(({ confirm }) => confirm));
}

const unitsMs = { m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

function lifetimeOf(amount: number, unit: keyof typeof unitsMs): number {
  return amount * unitsMs[unit];
}

function parseLifetime(text: string): number {
  if (text === 'never') return Infinity;
  const [, amount, unit] = /^([1-9]\d{0,5})([mhd])$/.exec(text) ?? [];
  if (unit === 'm' || unit === 'h' || unit === 'd') return lifetimeOf(Number(amount), unit);
  throw new InvalidArgumentError('must be a time such as 12h or 90d, or never');
}
