/**
 * The agent that `migrate` installs as a unit. It works while the operator's session is there, and
 * otherwise brings stopped nodes back. It exits when the session ends, so that no step of a
 * workflow runs beside a rescue, and systemd starts it again.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

import { launcherVariable } from '../../core/migrate-launcher.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { agentContext } from '../../worker/agent/configured-agent.ts';
import { endRun } from '../../worker/agent/crash-counter.ts';
import { processLog } from '../../worker/process-log.ts';
import { agentConfigFile, home, sessionSocket, type SessionCalls } from '../contract.ts';
import { Peer } from '../peer.ts';
import { openReplicas } from './installation.ts';

/** A connection that is back within this time does not cost the copy. */
const graceMs = 5_000;
const longestRetryMs = 15 * 60_000;
const connectEveryMs = 250;

// Its advice then names the commands that this machine has.
process.env[launcherVariable] = agentConfigFile;

const log = processLog('agent', 'text');
const config = await readAgentConfig(agentConfigFile);

/** A rescue that has begun is finished, and the workflow waits for it. */
async function rescueUntil(signal: AbortSignal): Promise<void> {
  for (let waitMs = graceMs; await delay(waitMs, true, { signal }).catch(() => false);) {
    try {
      for (const replica of await openReplicas()) {
        const { rescueReplica } = await import('../../worker/recovery/rescue.ts');
        if (!signal.aborted) await rescueReplica(await agentContext(config, log), replica);
      }
      waitMs = graceMs;
    } catch (error) {
      log(`the node could not be brought back: ${String(error)}`);
      waitMs = Math.min(longestRetryMs, waitMs * 2);
    }
  }
}

async function untilConnected(): Promise<Socket> {
  for (; ; await delay(connectEveryMs)) {
    const socket = connect(sessionSocket);
    if (await once(socket, 'connect').catch(() => null)) return socket;
  }
}

const connected = new AbortController();
void rescueUntil(connected.signal);
const socket = await untilConnected();
connected.abort();
const session = new Peer<SessionCalls>(socket, socket, {});
void session.closed.then(async () => {
  log('the operator is disconnected');
  await endRun(config.stateDir).catch(() => {});
  // An ordinary exit would wait for the threads of a copy.
  process.kill(process.pid, 'SIGKILL');
});
const { openEntrance } = await import('./tunnel-entrance.ts');
const { runAgent } = await import('../../worker/agent/run-agent.ts');
const { address, secret } = await openEntrance((call) => session.call('temporal', call));
// Hooks do not inherit it, and /proc shows only the environment of the start.
process.env['TEMPORAL_GRPC_META_SECRET'] = secret;
// There is no such file, so root's own profile is not read.
process.env['TEMPORAL_CONFIG_FILE'] = `${home}/temporal.toml`;
const target = { address, namespace: await session.call('namespace') };
await runAgent(
  { config, target, log, wait: true, borrowsToken: true },
  () => void session.call('ready'),
);
// The workers have ended on a signal.
process.exit();
