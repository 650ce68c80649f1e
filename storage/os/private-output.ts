/**
 * Builds the failure message of an operator's command (OPS-7). The command's output may hold a
 * secret, and a failure reaches Temporal, the API, logs and the journal. The output therefore goes
 * to a private file, and the failure says how to read the file.
 */
import { constants } from 'node:fs';
import { open, realpath } from 'node:fs/promises';
import { join } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import { outputAdvice } from '../../core/text/output-file.ts';
import { atGuardedPath } from './guarded-path.ts';
import { CommandFailed, runCommand, type Command } from './run-command.ts';

export interface OutputTerms {
  /** The directory of the process's own files. */
  readonly directory: string;
  /** The private file below `directory`. The command's next failure replaces the file. */
  readonly file: string;
  readonly machine: string;
  /** Whether the failure quotes the end of standard error instead. */
  readonly isShown: () => boolean | Promise<boolean>;
}

/** The ends of a command's streams. */
export interface Printed {
  readonly stdout?: string;
  readonly stderr: string;
}

const shownCharacters = 400;

/** A line of `set -x`, which has the values of variables. */
const traceLine = /^\++ .*\n?/gm;

/**
 * The failure of an operator's command. It has no `cause`, because Temporal would store the cause
 * too.
 */
export class OperatorCommandFailed extends Error {
  readonly code: number | null;
  /** The end of the command's standard error, if that may be shown; otherwise empty. */
  readonly said: string;

  constructor(message: string, { code, said }: { code: number | null; said: string }) {
    super(message);
    this.code = code;
    this.said = said;
  }
}

/** As {@link runCommand}. @throws OperatorCommandFailed, CommandTimedOut, Error */
export async function runOperatorCommand(command: Command, terms: OutputTerms): Promise<string> {
  try {
    return await runCommand(command);
  } catch (error) {
    if (!(error instanceof CommandFailed)) throw error;
    const { message, said } = await failureText(error.ending, error, terms);
    throw new OperatorCommandFailed(message, { code: error.code, said });
  }
}

/** @param ending how the command has ended, such as `exit code 3` */
export async function failureText(
  ending: string,
  { stdout = '', stderr }: Printed,
  terms: OutputTerms,
): Promise<{ readonly message: string; readonly said: string }> {
  const isShown = await terms.isShown();
  const said = isShown ? stderr.replace(traceLine, '').trim().slice(-shownCharacters) : '';
  if (said !== '') return { message: `${ending}: ${said}`, said };
  const output = [stdout, stderr].flatMap((text) => text.trimEnd() || []).join('\n');
  if (output === '') return { message: ending, said };
  const where = await keep(terms, `${output}\n`).then(
    (path) => outputAdvice(path, terms.machine),
    (error: unknown) => `its output could not be kept (${messageOf(error)})`,
  );
  return { message: `${ending}; ${where}`, said };
}

/**
 * Writes the output to the private file. The file is not synced, because an adapter fails at every
 * poll while its node is down.
 */
async function keep({ directory, file }: OutputTerms, output: string): Promise<string> {
  const path = join(await realpath(directory), file);
  const { O_WRONLY, O_CREAT, O_TRUNC, O_NOFOLLOW } = constants;
  await atGuardedPath(path, { follows: false, directoryMode: 0o700 }, async (at) => {
    const handle = await open(at, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0o600);
    try {
      await handle.chmod(0o600);
      await handle.writeFile(output);
    } finally {
      await handle.close();
    }
  });
  return path;
}
