/** `quorumshift copy`, `export`, `import` and `verify`: on this machine, without Temporal. */
import type { Command } from 'commander';

import { familyModuleOption } from '../options/family-options.ts';
import { addInstanceOptions, addSideOptions } from '../options/instance-options.ts';
import { outputOption, stateDirOption } from '../text/output.ts';
import { onDemand } from './on-demand.ts';

const run = onDemand(() => import('../commands/transfer.ts'));
const runCopy = onDemand(() => import('../commands/copy.ts'));

const verifyExamples = `
Examples:
  quorumshift verify local:///data/a rocksdb:///data/b
  quorumshift verify --proof /var/lib/quorumshift/replicas/kv/n1/proofs/m1-3-1_7.json
  quorumshift verify local:///data/a rocksdb:///data/b --meta local-merged:///m --group kv_0`;

const forceText = 'also accept a state that no node could start on, and report its problems';

export function addCommands(program: Command): void {
  const copying = program
    .command('copy')
    .description('copy an instance to any family and compare both; resumes an interrupted copy')
    .argument('[source]', 'short URI, such as local:///data/a')
    .argument('[target]', 'short URI of an empty location, such as rocksdb:///data/b')
    .option('--discard', 'remove what an interrupted copy left')
    .option('--force', forceText)
    .addOption(stateDirOption())
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift copy local:///data/a rocksdb:///data/b');
  addSideOptions(addSideOptions(copying, 'source'), 'target').action(
    runCopy(({ copyCommand }) => copyCommand),
  );
  const exporting = program
    .command('export')
    .description('write the canonical image of an instance')
    .argument('[instance]', 'short URI, such as local:///data/a')
    .requiredOption('--image <file>', 'image file to create, or - for standard output')
    .option('--force', forceText)
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift export local:///data/a --image a.qsi');
  addInstanceOptions(exporting).action(run(({ exportCommand }) => exportCommand));
  const importing = program
    .command('import')
    .description('create an instance from a canonical image; resumes an interrupted import')
    .argument('[instance]', 'short URI, such as rocksdb:///data/b')
    .option('--image <file>', 'image file, or - for standard input')
    .option('--discard', 'remove what an interrupted import left')
    .option('--force', forceText)
    .addOption(stateDirOption())
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', '\nExample:\n  quorumshift import --image a.qsi rocksdb:///data/b');
  addInstanceOptions(importing).action(run(({ importCommand }) => importCommand));
  const verifying = program
    .command('verify')
    .description(
      'compare two instances, an instance and an image, or a proof; exit code 4 when they differ',
    )
    .argument('[instance]', 'short URI')
    .argument('[other]', 'short URI of the other instance')
    .option('--image <file>', 'compare with this image instead; - for standard input')
    .option('--proof <file>', 'check a proof against its two instances, at their current locations')
    .option('--force', forceText)
    .addOption(familyModuleOption())
    .addOption(outputOption())
    .addHelpText('after', verifyExamples);
  addSideOptions(addInstanceOptions(verifying), 'other').action(
    run(({ verifyCommand }) => verifyCommand),
  );
}
