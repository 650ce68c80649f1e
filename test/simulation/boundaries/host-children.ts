/** `node:child_process` for the storage host: its children's programs run in this process. */
import { basename } from 'node:path';
import { promisify } from 'node:util';

import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { parentOf } from './host-process.ts';

/** As `replace-host-modules.ts` rewrites it. */
export interface Program {
  run(surroundings: object): Promise<void>;
}

/** By the name of the file. They import this module, so it cannot import them. */
export const programs = new Map<string, Program>();

type How = { readonly signal?: AbortSignal; readonly env?: NodeJS.ProcessEnv };
type Ended = (error: unknown, stdout: string) => void;

export function execFile(...[, args, how, ended]: [string, string[], How, Ended]): void {
  run(args, how).then(
    ({ stdout }) => ended(null, stdout),
    (error: unknown) => ended(error, ''),
  );
}

Object.assign(execFile, {
  [promisify.custom]: (_node: string, args: string[], how: How) =>
    Object.assign(run(args, how), { child: {} }),
});

async function run(args: string[], { signal, env = {} }: How): Promise<{ stdout: string }> {
  const program = programs.get(basename(args[0] ?? ''));
  if (program === undefined) throw new Error(`${args[0]} is not simulated`);
  const output = { stdout: '', stderr: '' };
  const process = {
    argv: ['node', ...args],
    env,
    exitCode: 0,
    stdin: { once: () => {}, resume: () => {}, unref: () => {} },
    stdout: { write: (text: string) => (output.stdout += text) },
    stderr: { write: (text: string) => (output.stderr += text) },
  };
  const host = parentOf(args);
  await host.withChild((files) => {
    signal?.throwIfAborted();
    const defaultFamilies = () => host.families;
    return program.run({ process, nodeFileLayer: spreadable(files), defaultFamilies });
  });
  if (process.exitCode !== 0) throw Object.assign(new Error('Command failed'), output);
  return output;
}

/**
 * Returns the layer's methods, bound, in a plain object. The real file layer is a plain object, and
 * a program copies it.
 */
function spreadable(files: FileLayer): object {
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(files));
  const bound = (name: string) => (Reflect.get(files, name) as () => unknown).bind(files);
  return Object.fromEntries(names.map((name) => [name, bound(name)]));
}

/** Stands for that of `storage/os/run-command.ts`. */
export const runTool: unknown = promisify(execFile);
