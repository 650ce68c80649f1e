/** Checks whether an operator's command can be run, as far as possible without running it. */
import { constants } from 'node:fs';
import { access, open, stat } from 'node:fs/promises';
import { basename, delimiter, join } from 'node:path';

import { isErrno } from '../../storage/files/durable-files.ts';
import { commandEnvironment } from '../hooks/command-environment.ts';

/** The kernel reads no more of a script's first line (BINPRM_BUF_SIZE). */
const firstLineBytes = 256;

/** Their first argument is the file that they run, unless it is an option. */
const interpreters = /^(?:(?:ba|da|a|k|z)?sh|python[\d.]*|perl|ruby|node)$/;

/**
 * Describes the first problem that prevents the command from running; null if there is none.
 * @param exec program and arguments, as in the agent's configuration
 */
export async function commandProblem(exec: readonly string[]): Promise<string | null> {
  const [command = '', script = ''] = exec;
  const program = await locate(command);
  if (program === null) return `"${command}" is not on PATH`;
  const problem = (await fileProblem(program)) ?? (await scriptProblem(program));
  if (problem !== null) return problem;
  const runs = interpreters.test(basename(program)) && script.startsWith('/');
  return runs ? unlessThere(script, constants.R_OK, 'be read') : null;
}

/** Finds the program as a shell does: by its path, or in the directories of PATH. */
async function locate(command: string): Promise<string | null> {
  if (command.includes('/')) return command;
  for (const directory of (commandEnvironment({})['PATH'] ?? '').split(delimiter)) {
    const path = join(directory === '' ? '.' : directory, command);
    if ((await fileProblem(path)) === null) return path;
  }
  return null;
}

function fileProblem(path: string): Promise<string | null> {
  return unlessThere(path, constants.X_OK, 'be executed');
}

async function unlessThere(path: string, mode: number, what: string): Promise<string | null> {
  try {
    if (!(await stat(path)).isFile()) return `${path} is not a file`;
    await access(path, mode);
    return null;
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return `${path} does not exist`;
    if (isErrno(error, 'EACCES')) return `${path} may not ${what} by the agent's user`;
    throw error;
  }
}

/** A script is run by the program that its first line names. */
async function scriptProblem(path: string): Promise<string | null> {
  const line = await firstLine(path);
  if (line === null) return null;
  const [interpreter = '', argument = ''] = line.trim().split(/[ \t]+/);
  if (interpreter.endsWith('\r') || argument.endsWith('\r') || line.endsWith('\r')) {
    return `the lines of ${path} end in CR LF, so its interpreter is not found`;
  }
  const problem = await fileProblem(interpreter);
  if (problem !== null) return `the interpreter of ${path}: ${problem}`;
  const named = basename(interpreter) === 'env' && /^(?!-)[^=]+$/.test(argument) ? argument : null;
  if (named === null || (await locate(named)) !== null) return null;
  return `the interpreter of ${path}, "${named}", is not on PATH`;
}

/** The text after `#!`; null if the file is not a script, or is executable but not readable. */
async function firstLine(path: string): Promise<string | null> {
  const file = await open(path).catch((error: unknown) => {
    if (isErrno(error, 'EACCES')) return null;
    throw error;
  });
  if (file === null) return null;
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(firstLineBytes), 0, firstLineBytes);
    const text = buffer.toString('latin1', 0, bytesRead);
    return text.startsWith('#!') ? (text.slice(2).split('\n')[0] ?? '') : null;
  } finally {
    await file.close();
  }
}
