/** The questions that `migrate` asks on a terminal. */
import { openSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { ReadStream } from 'node:tty';

import type { Destination, SudoPassword } from '../../../remote/root-shell.ts';

/** @returns the chosen word, or the last one if the input ends */
export async function ask<Word extends string>(question: string, ...words: Word[]): Promise<Word> {
  const prompt = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  prompt.setPrompt(`${question} [${words.join('/')}] `);
  prompt.prompt();
  try {
    for await (const line of prompt) {
      const typed = line.trim().toLowerCase();
      const [word, other] = words.filter((one) => one.startsWith(typed));
      if (word !== undefined && other === undefined) return word;
      prompt.prompt();
    }
    return words.at(-1) as Word;
  } finally {
    prompt.close();
  }
}

/**
 * Asks once, and again for a machine that refuses the password. Passwords stay in memory.
 * @param given the content of `--sudo-password-file`
 */
export function sudoPasswords(given?: string): SudoPassword {
  const known = new Map<Destination, string>();
  let last = given?.replace(/\r?\n[^]*/, '');
  return async (destination, refusals) => {
    const machine = destination ?? 'this machine';
    if (refusals > 0 && given !== undefined)
      throw new Error('sudo refuses the password in --sudo-password-file');
    const usual = refusals === 0 ? (known.get(destination) ?? last) : undefined;
    last =
      usual ??
      (await askHidden(`${refusals > 0 ? 'Wrong password. ' : ''}sudo password for ${machine}: `));
    known.set(destination, last);
    return last;
  };
}

async function askHidden(question: string): Promise<string> {
  const input = terminalInput();
  const output = new Writable({ write: (_echo, _encoding, done) => done() });
  const prompt = createInterface({ input, output, terminal: true, historySize: 0 });
  process.stderr.write(question);
  try {
    for await (const line of prompt) return line;
    throw new Error('no password for sudo was entered');
  } finally {
    prompt.close();
    input.destroy();
    process.stderr.write('\n');
  }
}

function terminalInput(): ReadStream {
  try {
    return new ReadStream(openSync('/dev/tty', 'r'));
  } catch (cause) {
    throw new Error(
      'sudo needs a password; run the command on a terminal, or use --sudo-password-file',
      { cause },
    );
  }
}
