/**
 * Queries a member through the operator's commands. One prints the member's state as JSON, and
 * another requests a leadership transfer from the leader. Their environment names the member.
 * Unlike hooks, they change nothing on the machine, so several may run at once. A command that
 * takes too long is killed.
 */
import type { ReplicaName } from '../../../core/ids.ts';
import type { AdapterCommand, AdapterConfig } from '../../../schemas/agent-config.ts';
import { runCommand } from '../../../storage/os/run-command.ts';
import { commandEnvironment } from '../../hooks/command-environment.ts';
import type { MemberAdapter } from './member-adapter.ts';
import { mostAnswerBytes, parseView } from './parse-view.ts';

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

function outputOf(
  { exec, timeoutSeconds }: AdapterCommand,
  env: Readonly<Record<string, string>>,
): Promise<string> {
  const limits = { timeoutMs: timeoutSeconds * 1000, maxOutputBytes: mostAnswerBytes };
  return runCommand({ exec, env: commandEnvironment(env), ...limits });
}
