/** Runs a check as another user. `runuser` asks PAM and the name service, and either may hang. */
import { CommandFailed, CommandTimedOut, runCommand } from '../storage/os/run-command.ts';

const timeoutMs = 60_000;

/** @returns null if the command succeeds @throws Error if it gives no answer */
export async function failureAs(
  user: string,
  command: readonly string[],
): Promise<CommandFailed | null> {
  const exec = ['runuser', '-u', user, '--', ...command];
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };
  try {
    await runCommand({ exec, env, timeoutMs, maxOutputBytes: 2 ** 20 });
    return null;
  } catch (cause) {
    if (cause instanceof CommandFailed) return cause;
    if (!(cause instanceof CommandTimedOut)) throw cause;
    throw new Error(
      `"${exec.join(' ')}" did not end within ${timeoutMs / 1000} s; check PAM, the name service and the disks there`,
      { cause },
    );
  }
}

/** @param flag of `test`, such as `-r` */
export async function mayAccess(user: string, flag: string, path: string): Promise<boolean> {
  return (await failureAs(user, ['test', flag, path])) === null;
}
