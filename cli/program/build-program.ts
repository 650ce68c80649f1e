/** The declaration of the command line. */
import { Command, Option } from 'commander';

import { packageVersion } from '../package-version.ts';
import { commandSections } from './command-list.ts';
import { firstPage } from './first-page.ts';
import { refuseLostValues } from './lost-values.ts';
import { groupOptions } from './option-groups.ts';

export const purpose = "Compacts a Raft node's storage, or migrates it to another backend family.";

/** Declares all commands by name and summary, and the options of the command that `args` name. */
export async function buildProgram(args: readonly string[]): Promise<Command> {
  const program = new Command('quorumshift')
    .description(purpose)
    .version(packageVersion())
    .exitOverride()
    // The caller prints errors, like all others.
    .configureOutput({ outputError: () => {} })
    .configureHelp({
      subcommandTerm: (command) => command.name(),
      // Omits "help", which the last line of the overview replaces.
      visibleCommands: ({ commands }) => [...commands],
    });
  if (args.includes('--all'))
    program.addHelpText('after', '\nFor options and examples, run: quorumshift <command> --help');
  else program.helpInformation = () => firstPage;
  const asked = args.find((arg) => arg !== 'help' && !arg.startsWith('-')) ?? '';
  const listed = commandSections.flatMap(([, commands]) => commands);
  // A completion script has all of them.
  const meant = listed.filter(([name]) => name === asked || asked === 'completion');
  for (const load of new Set(meant.map(([, , one]) => one))) {
    const { addCommands } = await load();
    addCommands(program);
  }
  acceptYes(program);
  refuseLostValues(program);
  groupOptions(program);
  const present = new Set(program.commands.map((command) => command.name()));
  for (const [heading, commands] of commandSections) {
    program.commandsGroup(heading);
    for (const [name, summary] of commands) {
      if (!present.has(name)) program.command(name).description(summary);
    }
  }
  return program;
}

/** A script may pass `--yes` to any command, whether or not that one asks for confirmation. */
function acceptYes(command: Command): void {
  for (const child of command.commands) acceptYes(child);
  const hasIt = command.options.some(({ long }) => long === '--yes');
  if (hasIt || command.commands.length > 0 || command.parent === null) return;
  command.addOption(new Option('--yes', 'has no effect, but scripts may pass it').hideHelp());
}
