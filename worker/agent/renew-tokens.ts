/** An installed agent keeps its periodic Vault tokens alive, also while Temporal is down. */
import { stat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { serverAccessOf } from '../../activities/members/adapters/registry.ts';
import { renewToken } from '../../activities/members/adapters/token-expiry.ts';
import { messageOf } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { hasVaultApi } from '../../core/raft/programs.ts';
import type { AgentConfig, ServerAccess } from '../../schemas/agent-config.ts';

/** How soon a replaced token is noticed. */
const lookMs = 2_000;
const longestRetryMs = 60_000;
const longestPauseMs = 3_600_000;

/** Runs in the background, and does not keep the process alive. @returns a function that ends it */
export function renewTokens(config: AgentConfig, log: Log): () => void {
  const replicas = [
    ...Object.keys(config.clusters).map((cluster) => ({ cluster, member: '' })),
    ...Object.keys(config.replicas).map((name) => parseReplica(name)),
  ];
  const stopped = new AbortController();
  for (const access of new Set(replicas.map((one) => serverAccessOf(config, one))))
    if (hasVaultApi(access?.kind)) void keepRenewing(access, log, stopped.signal);
  return () => stopped.abort();
}

async function keepRenewing(access: ServerAccess, log: Log, signal: AbortSignal): Promise<void> {
  const { tokenFile } = access;
  if (tokenFile === undefined) return;
  let [dueMs, seenMs, failures, pauseMs] = [0, 0, 0, longestPauseMs];
  for (; !signal.aborted; await delay(lookMs, null, { ref: false })) {
    const changedMs = (await stat(tokenFile).catch(() => null))?.ctimeMs ?? 0;
    if (changedMs === seenMs && performance.now() < dueMs) continue;
    seenMs = changedMs;
    try {
      pauseMs = Math.min(longestPauseMs, ((await renewToken(access)) ?? Infinity) / 4);
      dueMs = performance.now() + pauseMs;
      failures = 0;
    } catch (error) {
      if (failures === 0)
        log(`cannot renew the token in ${tokenFile}: ${messageOf(error)}`, {}, 'warn');
      failures += 1;
      dueMs = performance.now() + Math.min(longestRetryMs, pauseMs, failures * lookMs);
    }
  }
}
