/**
 * Queries a member over the HTTP interface of examples/hashicorp-raft: `GET <url>/status`, whose
 * object `raft` is the member's state, and `POST <url>/leader-transfer?to=<raft id>`.
 */
import type { AdapterConfig } from '../../../schemas/agent-config.ts';
import { callMember } from './http-call.ts';
import type { MemberAdapter } from './member-adapter.ts';
import { parseView } from './parse-view.ts';

export function httpAdapter(config: AdapterConfig & { readonly kind: 'http' }): MemberAdapter {
  const base = config.url.replace(/\/+$/, '');
  const timeoutMs = config.timeoutSeconds * 1000;
  return {
    view: async () => {
      const url = new URL(`${base}/status`);
      return parseView(await callMember({ method: 'GET', url, timeoutMs }), raftOf);
    },
    transferLeadership: async (to) => {
      const url = new URL(`${base}/leader-transfer`);
      url.searchParams.set('to', to);
      await callMember({ method: 'POST', url, timeoutMs });
    },
  };
}

function raftOf(answer: unknown): unknown {
  const given = typeof answer === 'object' && answer !== null && 'raft' in answer;
  return given ? answer.raft : undefined;
}
