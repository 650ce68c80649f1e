// Writes the reference in docs/reference/command-line.md, below its marker, from the program's own
// declaration (dist/, so build first). With --stdout it only prints the page, as its test needs it.
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { buildProgram } from '../dist/cli/program/build-program.js';
import { commandSections } from '../dist/cli/program/command-list.js';
import { clusterStates } from '../dist/cli/watch/watched-cluster.js';
import { fleetStates } from '../dist/cli/watch/watched-fleet.js';
import { replicaStates } from '../dist/cli/watch/watched-replica.js';

// Defaults follow a `dev` that runs on this machine: the page has those without one.
process.env.TEMPORAL_ADDRESS = '';

const page = fileURLToPath(new URL('../docs/reference/command-line.md', import.meta.url));
const marker = '<!-- From here on written by "node scripts/write-command-line-doc.mjs". -->';

/** An option that so many commands have, alike, is described once. */
const commonFrom = 8;

/** A command that does something, or those below it. */
function leaves(command) {
  const below = command.commands.filter((inner) => inner.name() !== 'help');
  return below.length === 0 ? [command] : below.flatMap(leaves);
}

const sections = [];
for (const [title, listed] of commandSections) {
  const commands = [];
  for (const [name] of listed) {
    const program = await buildProgram([name]);
    commands.push(...leaves(program.commands.find((command) => command.name() === name)));
  }
  sections.push({ heading: `## ${title.replace(/:$/, '')}`, commands });
}

const cell = (text) => text.replaceAll('|', '\\|').replaceAll('<', '\\<');

function optionRow(option) {
  const { flags, description, argChoices, envVar } = option;
  const unless = option.defaultValueDescription ?? option.defaultValue ?? false;
  const more = [
    ...(argChoices ? [argChoices.map((choice) => `\`${choice}\``).join(', ')] : []),
    ...(unless === false || unless === '' ? [] : [`default \`${unless}\``]),
    ...(envVar ? [`or \`${envVar}\``] : []),
  ];
  const meaning = [cell(description), ...more].join('; ');
  return `| \`${flags.replaceAll('|', '\\|')}\` | ${meaning} |`;
}

const table = (head, rows) => [`| ${head} | meaning |`, '| --- | --- |', ...rows].join('\n');

const uses = new Map();
for (const { options } of sections.flatMap(({ commands }) => commands)) {
  for (const option of options) uses.set(optionRow(option), (uses.get(optionRow(option)) ?? 0) + 1);
}
const isCommon = (option) => uses.get(optionRow(option)) >= commonFrom;

function fullName(command) {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}

function reference(command) {
  const given = command.registeredArguments.map((argument) => {
    const term = `${argument.name()}${argument.variadic ? '...' : ''}`;
    return argument.required ? `<${term}>` : `[${term}]`;
  });
  const [common, own] = [true, false].map((wanted) =>
    command.options.filter((option) => isCommon(option) === wanted),
  );
  const also = common.map(({ long }) => `\`${long}\``).join(', ');
  return [
    `### \`${[fullName(command), ...given].join(' ')}\``,
    cell(command.description()),
    ...command.aliases().map((name) => `Alias: \`${name}\`.`),
    ...(own.length === 0 ? [] : [table('option', own.map(optionRow))]),
    ...(also === '' ? [] : [`Common options: ${also}.`]),
  ].join('\n\n');
}

const names = (states) => states.map((name) => `\`${name}\``).join(', ');

const stateTable = `| commands | phases and states |
| --- | --- |
| \`start\`, \`status\` | ${names(replicaStates)} |
| \`cluster start\`, \`cluster status\` | ${names(clusterStates)} |
| \`fleet start\`, \`fleet status\` | ${names(fleetStates)} |`;

const common = [...uses].filter(([, count]) => count >= commonFrom).map(([row]) => row);

const [written] = readFileSync(page, 'utf8').split(marker);
const document = `${[
  `${written}${marker}`,
  '## Values of `--until`',
  stateTable,
  '## Common options',
  table('option', common),
  ...sections.flatMap(({ heading, commands }) => [heading, ...commands.map(reference)]),
].join('\n\n')}\n`;

if (process.argv.includes('--stdout')) process.stdout.write(document);
else writeFileSync(page, document);
