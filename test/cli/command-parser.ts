/** Parses command lines with the real declarations, and runs nothing. */
import { Command } from 'commander';

import { commandSections } from '../../cli/program/command-list.ts';

export interface ParsedCommand {
  /** Such as `cluster resume`. */
  readonly name: string;
  readonly args: readonly string[];
  readonly options: Readonly<Record<string, unknown>>;
}

export const program = new Command();
/** Every command that has no subcommands, by its whole name. */
export const commands = new Map<string, Command>();
let parsed: ParsedCommand = { name: '', args: [], options: {} };

for (const [name, , load] of commandSections.flatMap(([, listed]) => listed)) {
  const { addCommands } = await load();
  if (program.commands.every((command) => command.name() !== name)) addCommands(program);
}
parseOnly(program, '');

function parseOnly(command: Command, name: string): void {
  command.exitOverride().configureOutput({ writeErr: () => {}, writeOut: () => {} });
  for (const child of command.commands) parseOnly(child, `${name} ${child.name()}`.trim());
  if (command.commands.length > 0) return;
  commands.set(name, command);
  command.action(() => {
    parsed = { name, args: command.args, options: { ...command.opts() } };
  });
}

/**
 * Parses a command as the command line would.
 * @param line without the program's name.
 * @throws what the command line would report
 */
export function parseCommand(line: string): ParsedCommand {
  const words = (line.match(/"[^"]*"|<\([^)]*\)|\S+/g) ?? []).map((word) =>
    word.replaceAll('"', ''),
  );
  program.parse(words, { from: 'user' });
  return parsed;
}
