/** `quorumshift backup`, `restore` and `move-store`: copies of the whole control store. */
import type { Command } from 'commander';

import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';
import { addControlStoreOptions } from './shared-options.ts';

const run = onDemand(() => import('../commands/store-copies.ts'));

export function addCommands(program: Command): void {
  const stored = (name: string) =>
    addControlStoreOptions(program.command(name)).addOption(outputOption());
  stored('backup')
    .description('write the control store to a new file, while it is in use')
    .argument('<file>')
    .addHelpText('after', '\nExample:\n  quorumshift backup /backup/control-2026-07-01.jsonl')
    .action(run(({ backup }) => backup));
  stored('restore')
    .description('fill an empty control store from a backup, and suspend its API tokens')
    .argument('[file]', 'a file of "quorumshift backup"')
    .option('--in-place', 'without a file: the database was set back by other means')
    .option('--reason <text>', 'reason to record in the audit log')
    .addHelpText('after', '\nExample:\n  quorumshift restore /backup/control-2026-07-01.jsonl')
    .action(run(({ restore }) => restore));
  stored('move-store')
    .description('move the SQLite store to the PostgreSQL database that the configuration names')
    .addHelpText('after', '\nExample:\n  quorumshift move-store --control-config control.yaml')
    .action(run(({ moveStore }) => moveStore));
}
