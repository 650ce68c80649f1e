/** Has the operator type the name before an action that no other command can undo. */
import { createInterface } from 'node:readline/promises';

import { fail } from '../../core/errors.ts';

interface Confirmed {
  /** The command that asks. */
  readonly command: string;
  /** The irreversible action of the command. */
  readonly before: string;
  readonly without: string;
}

/** After finalize, no rollback is possible. */
const finalizing: Confirmed = {
  command: 'finalize',
  before: 'You cannot roll back after finalize',
  without: 'nothing was finalized',
};

/** The user has to type the name. @throws `usage.invalid` */
export async function confirmName(name: string, asked: Confirmed = finalizing): Promise<void> {
  if (!process.stdin.isTTY) {
    const reason = `${asked.command} needs a terminal to ask for confirmation; use --yes`;
    throw fail('usage.invalid', { reason });
  }
  return askForName(name, asked);
}

/** On a terminal. @throws `usage.invalid` when another name, or none, is typed */
export async function askForName(
  name: string,
  says: { readonly before: string; readonly without: string },
): Promise<void> {
  const prompt = createInterface({ input: process.stdin, output: process.stderr });
  const typed = await prompt
    .question(`${says.before}. Type the name (${name}): `)
    .catch((cause: unknown) => {
      if (!(cause instanceof Error) || cause.name !== 'AbortError') throw cause;
      // Closed by Ctrl-C or Ctrl-D, which leave the prompt's line unterminated.
      process.stderr.write('\n');
      const reason = `no name was typed, ${says.without}`;
      throw fail('usage.invalid', { reason }, { cause });
    });
  prompt.close();
  if (typed.trim() !== name) throw fail('usage.invalid', { reason: `"${typed}" is not ${name}` });
}
