/** `quorumshift key create|enroll|list|revoke`: who may sign orders and health answers. */
import type { Command } from 'commander';

import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { keyDirOption } from './shared-options.ts';

const defaultKeyDir = '/etc/quorumshift/keys';

const run = onDemand(() => import('../commands/key.ts'));

export function addCommands(program: Command): void {
  const example = (text: string) => `\nExample:\n  quorumshift key ${text}`;
  const key = program
    .command('key')
    .description('manage the keys that sign orders and health answers')
    .addHelpText('after', example('enroll m1 --out m1-keys'));
  const keyed = (command: Command) =>
    command
      .addOption(keyDirOption("the control plane's key directory").default(defaultKeyDir))
      .addOption(outputOption());
  keyed(key.command('create'))
    .description('create a key that signs orders, and trust it')
    .argument('<name>', 'name of its user, such as api')
    .option('--out <dir>', 'write the private key to this directory instead of the key directory')
    .addHelpText('after', example('create api'))
    .action(run(({ create }) => create));
  keyed(key.command('enroll'))
    .description("create a machine's key directory, and trust its key")
    .argument('<machine>', '"host" in its agent’s configuration')
    .requiredOption('--out <dir>', 'the new directory, which you move to the machine')
    .addHelpText('after', example('enroll m1 --out m1-keys'))
    .action(run(({ enroll }) => enroll));
  keyed(key.command('list'))
    .description('list the trusted and the revoked keys')
    .addHelpText('after', example('list'))
    .action(run(({ list }) => list));
  keyed(key.command('revoke'))
    .description('revoke the key with this id, or all keys of this name')
    .argument('<name-or-id>')
    .addHelpText('after', example('revoke m1'))
    .action(run(({ revoke }) => revoke));
}
