/** `quorumshift inspect`: what an instance holds, read without changing it. */
import type { Command } from 'commander';

import { familyModuleOption } from '../options/family-options.ts';
import { addInstanceOptions } from '../options/instance-options.ts';
import { outputOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/inspect.ts'));

export function addCommands(program: Command): void {
  const command = program
    .command('inspect')
    .description('print what a compaction would gain, or what an instance holds; changes nothing')
    .argument('[instance]', 'a server’s data directory, or a short URI such as local:///data/a')
    .option('--entries', 'print every entry, with the SHA-256 of its payload')
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nWith a directory, it takes no lock, so the server may be running.\n\nExamples:\n  quorumshift inspect /opt/vault/data\n  quorumshift inspect local:///data/a\n  quorumshift inspect sqlite:///data/c -o jsonl --entries',
    );
  addInstanceOptions(command).action(run(({ inspect }) => inspect));
}
