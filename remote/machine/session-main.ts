/**
 * Runs as root for as long as the operator is connected. It holds the machine's lock, answers the
 * command, and relays the agent's calls. If it ends before a migration was confirmed, it removes
 * the installation.
 */
import { once } from 'node:events';
import { open, readFile, realpath, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

import { processes } from '../../activities/server/processes.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { PathLock } from '../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import {
  agentUnit,
  home,
  sessionSocket,
  type MachineCalls,
  type OperatorCalls,
  type SessionCalls,
} from '../contract.ts';
import { Peer, silenceMs } from '../peer.ts';
import { discover } from './discover.ts';
import { finalizeObstacles } from './finalize-obstacles.ts';
import { configure, keepJob, readJob, startAgent, uninstall } from './installation.ts';
import { memberRecords } from './member-records.ts';
import { noteOutages } from './outages.ts';
import { keepSecrets } from './secrets.ts';
import { acceptsSecrets } from './server-condition.ts';
import { serverOutput } from './server-output.ts';

const holderFile = `${home}/holder`;
const agentStartMs = 120_000;

const held: { lock?: PathLock } = {};

/** The holder notes each sign of its operator. One that notes none is about to end. */
async function claim(name: string): Promise<unknown> {
  const notes = new Set<string>();
  const untilMs = performance.now() + 2 * silenceMs;
  for (; ; await delay(250)) {
    const lock = await nodeFileLayer.lock(await realpath(home), 'exclusive');
    if ('release' in lock) {
      held.lock = lock;
      break;
    }
    const note = await readFile(holderFile, 'utf8').catch(() => '');
    if (note !== '' && notes.add(note).size > 2) throw busy(note);
    if (performance.now() > untilMs) throw busy(note);
  }
  // It is opened once, so that a note does not create it again while the directory is removed.
  const holder = await open(holderFile, 'w');
  process.stdin.on('data', () => {
    holder.write(`${name}\n${Math.round(process.uptime())}`, 0).catch(() => {});
  });
  const agent = (await processes()).find(({ argv }) =>
    /quorumshift(\.mjs)?\0(agent|dev)(\0|$)/.test(argv.join('\0')),
  );
  if (agent === undefined) return readJob();
  throw new Error(
    `an agent runs there (pid ${agent.pid}); use "cluster start", or stop that agent`,
  );
}

function busy(note: string): Error {
  const who = note.split('\n')[0] || 'another operator';
  return new Error(`${who} is running "quorumshift migrate" on it; wait, or end that command`);
}

async function admitAgent(namespace: string): Promise<void> {
  await rm(sessionSocket, { force: true });
  const server = createServer((socket) => {
    const agent = new Peer(socket, socket, {
      namespace: async () => namespace,
      ready: async () => void server.emit('ready'),
      temporal: (call) => operator.call('temporal', call),
    } satisfies SessionCalls);
    agent.closed.then(() => operator.call('hangUp')).catch(() => {});
  }).listen(sessionSocket);
  await once(server, 'ready', { signal: AbortSignal.timeout(agentStartMs) }).catch(() => {
    throw new Error(`its agent has not started; see "journalctl -u ${agentUnit}" there`);
  });
}

let lastChange: Promise<unknown> = Promise.resolve();

/** A change that an interrupted command has requested must end before the removal begins. */
function inTurn<Given extends unknown[], Result>(change: (...given: Given) => Promise<Result>) {
  return (...given: Given) => {
    const result = lastChange.then(() => change(...given));
    lastChange = result.catch(() => {});
    return result;
  };
}

const operator: Peer<OperatorCalls> = new Peer(process.stdin, process.stdout, {
  claim,
  keepSecrets: inTurn(keepSecrets),
  discover,
  configure: inTurn(configure),
  startAgent: inTurn(startAgent),
  admitAgent,
  keepJob: inTurn(keepJob),
  acceptsSecrets: inTurn(acceptsSecrets),
  records: inTurn(async (rollout: ClusterRollout) => noteOutages(await memberRecords(rollout))),
  serverOutput,
  finalizeObstacles,
  uninstall: inTurn(async () => {
    if (held.lock === undefined) return;
    await uninstall();
    // A directory of that name is now the next command's.
    await held.lock.release();
    delete held.lock;
  }),
} satisfies MachineCalls);
for (const signal of ['SIGINT', 'SIGHUP', 'SIGTERM']) process.on(signal, () => operator.close());
await operator.closed;
await lastChange;
if (held.lock !== undefined && (await readJob()) === null) await uninstall();
process.exit();
