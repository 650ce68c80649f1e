/** `quorumshift inventory update`, and where it writes. */
import { InvalidArgumentError, Option, type Command } from 'commander';

import { exitCodeOf, type UpdateOutput } from '../options/update-output.ts';
import { outputFormats } from '../text/output.ts';
import { combining } from './lost-values.ts';
import { onDemand } from './on-demand.ts';
import { addConnectionOptions, addSelection } from './shared-options.ts';

const run = onDemand(() => import('../commands/inventory-update.ts'));

const { away, 'in-transition': busy, unclear } = exitCodeOf;

const help = `
Members whose location is uncertain are listed and left unchanged. The exit code says why:
  ${busy}  its migration has not ended
  ${away}  its machine does not answer
  ${unclear}  its record is damaged, or another machine has one too

Examples:
  quorumshift inventory update inventory.yaml --dry-run
  quorumshift inventory update inventory.yaml --output new.yaml`;

export function addInventoryUpdate(inventory: Command): void {
  const output = new Option(
    '-o, --output <file or format>',
    'write to this file instead; text, json or jsonl selects the output format',
  );
  addConnectionOptions(addSelection(inventory.command('update')))
    .description('write the members’ current locations into the file, for example after a rollout')
    .argument(
      '[file]',
      'inventory file in YAML or JSON; omit it with --api to update the current inventory',
    )
    .option('--dry-run', 'only show what would change')
    .addOption(
      combining(output).default({ format: 'text', file: null }, 'text').argParser(parseOutput),
    )
    .addHelpText('after', help)
    .action(run(({ update }) => update));
}

/** Given twice, it names a file and a format. */
function parseOutput(given: string, before: UpdateOutput): UpdateOutput {
  const format = outputFormats.find((name) => name === given);
  const earlier = format === undefined ? before.file : before.format;
  if (![null, 'text', given].includes(earlier))
    throw new InvalidArgumentError('takes one file and one format');
  if (format !== undefined) return { ...before, format };
  if (/[./]/.test(given)) return { ...before, file: given };
  throw new InvalidArgumentError('must be text, json, jsonl, or a file such as ./new.yaml');
}
