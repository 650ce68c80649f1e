/**
 * Queries a member through the operator's commands. One prints the member's state as JSON, and
 * another requests a leadership transfer from the leader. Their environment names the member.
 * Unlike hooks, they change nothing on the machine, so several may run at once. A command that
 * takes too long is killed.
 */
import { spawn } from 'node:child_process';

import type { ReplicaName } from '../../../core/ids.ts';
import type { AdapterCommand, AdapterConfig } from '../../../schemas/agent-config.ts';
import { isErrno } from '../../../storage/files/durable-files.ts';
import { commandEnvironment } from '../../hooks/command-environment.ts';
import type { MemberAdapter } from './member-adapter.ts';
import { mostAnswerBytes, parseView } from './parse-view.ts';

/** How much of a failed command's last output is shown. */
const shownCharacters = 300;

export function execAdapter(
  { status, transferLeadership }: AdapterConfig & { readonly kind: 'exec' },
  { cluster, member }: ReplicaName,
): MemberAdapter {
  const env = { QUORUMSHIFT_CLUSTER: cluster, QUORUMSHIFT_MEMBER: member };
  return {
    view: async () => parseView(await outputOf(status, env), (answer) => answer),
    transferLeadership:
      transferLeadership &&
      (async (to) => {
        await outputOf(transferLeadership, { ...env, QUORUMSHIFT_TO: to });
      }),
  };
}

/** The command's output, once it has exited by itself with code 0. */
function outputOf(
  { exec, timeoutSeconds }: AdapterCommand,
  env: Readonly<Record<string, string>>,
): Promise<string> {
  const [command = '', ...args] = exec;
  const child = spawn(command, args, {
    // Use a separate process group, so that its children are killed with it.
    detached: true,
    env: commandEnvironment(env),
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  return new Promise((resolve, reject) => {
    const printed: Buffer[] = [];
    let bytes = 0;
    let said = '';
    const stop = (reason: string) => {
      killGroup(child.pid);
      child.stdout.destroy();
      child.stderr.destroy();
      settle(() => reject(new Error(reason)));
    };
    const timer = setTimeout(
      () => stop(`${command} ran longer than ${timeoutSeconds} s and was killed`),
      timeoutSeconds * 1000,
    );
    const settle = (how: () => void) => {
      clearTimeout(timer);
      how();
    };
    child.stdout.on('data', (piece: Buffer) => {
      bytes += piece.length;
      if (bytes > mostAnswerBytes) stop(`${command} printed more than ${mostAnswerBytes} bytes`);
      else printed.push(piece);
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      said = (said + text).slice(-shownCharacters);
    });
    child.once('error', (cause) => {
      settle(() => reject(new Error(`${command} cannot be started: ${cause.message}`, { cause })));
    });
    // Both streams have ended by then.
    child.once('close', (code, signal) => {
      const text = Buffer.concat(printed).toString('utf8');
      const how = signal === null ? `exit code ${code}` : `ended by ${signal}`;
      const last = said.trim() || text.trim().slice(-shownCharacters);
      const why = last === '' ? how : `${how}: ${last}`;
      settle(() => (code === 0 ? resolve(text) : reject(new Error(`${command}: ${why}`))));
    });
  });
}

function killGroup(pid: number | undefined): void {
  if (pid === undefined) return;
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if (!isErrno(error, 'ESRCH')) throw error;
  }
}
