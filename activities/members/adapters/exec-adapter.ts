/**
 * Queries a member through the operator's commands. One prints the member's state as JSON, and
 * another requests a leadership transfer from the leader. Their environment names the member.
 * Unlike hooks, they change nothing on the machine, so several may run at once. A command that
 * takes too long is killed.
 */
import type { ReplicaName } from '../../../core/ids.ts';
import type { AdapterCommand, AdapterConfig, AgentConfig } from '../../../schemas/agent-config.ts';
import { runOperatorCommand } from '../../../storage/os/private-output.ts';
import { commandEnvironment } from '../../hooks/command-environment.ts';
import { outputTerms } from '../../hooks/output-terms.ts';
import type { MemberAdapter } from './member-adapter.ts';
import { mostAnswerBytes, parseView } from './parse-view.ts';

export function execAdapter(
  { status, transferLeadership }: AdapterConfig & { readonly kind: 'exec' },
  { agent, replica }: { readonly agent: AgentConfig; readonly replica: ReplicaName },
): MemberAdapter {
  const names = { QUORUMSHIFT_CLUSTER: replica.cluster, QUORUMSHIFT_MEMBER: replica.member };
  const outputOf = (name: string, command: AdapterCommand, more = {}): Promise<string> => {
    const { exec, timeoutSeconds } = command;
    const limits = { timeoutMs: timeoutSeconds * 1000, maxOutputBytes: mostAnswerBytes };
    const env = commandEnvironment({ ...names, ...more });
    return runOperatorCommand(
      { exec, env, ...limits },
      outputTerms(agent, { ...command, replica, name }),
    );
  };
  return {
    view: async () => parseView(await outputOf('status', status), (answer) => answer),
    transferLeadership:
      transferLeadership &&
      (async (to) => {
        await outputOf('transfer', transferLeadership, { QUORUMSHIFT_TO: to });
      }),
  };
}
