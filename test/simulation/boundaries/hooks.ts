/** The operator's commands, without child processes: the simulated machine carries them out. */
import type { HookResult, HookRun } from '../../../activities/hooks/hook-runner.ts';
import { fail } from '../../../core/errors.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';

/** @returns how the command has failed; null for exit code 0 */
export type Shell = (run: HookRun) => Promise<string | null>;

/** By the files of the agent's process, which is all that a hook's run says of its machine. */
export const shells = new WeakMap<FileLayer, Shell>();

/** What every failed hook prints. */
export const hookOutput = 'token=secret';

export async function runHook(run: HookRun): Promise<HookResult> {
  const { hook, replica, files, guard = (launch) => launch() } = run;
  const shell = shells.get(files);
  if (shell === undefined) throw new Error('the agent has no machine');
  // The launch is under the record's lock, and the wait for its end is not.
  const { ended } = await guard(async () => ({ ended: shell(run) }));
  const failure = await ended;
  const said = failure?.replace(/^(?!exit code)/, 'exit code 1: ');
  if (said) throw fail('hook.failed', { hook, replica, actual: `${said}: ${hookOutput}` });
  return { durationMs: 0 };
}

/** The machine runs one command after another by itself. */
export async function waitForPreviousHook(): Promise<void> {}

export async function commandProblem(): Promise<null> {
  return null;
}
