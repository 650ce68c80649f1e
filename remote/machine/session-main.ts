/**
 * Runs as root for as long as the operator is connected. It holds the machine's lock, answers the
 * command, and relays the agent's calls. If it ends before a migration was confirmed, it removes
 * the installation, of which `enroll` has made its own copy.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { open, readFile, realpath, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

import pLimit from 'p-limit';

import { unitName } from '../../core/installed-paths.ts';
import { openJobText } from '../machine-obstacles.ts';
import { hookProblems } from './enrollment/agent-access.ts';
import { applyChange, changePlanned, settleChange, undoChange } from './enrollment/change.ts';
import { discoverAgain } from './enrollment/discover-again.ts';
import { probeTemporal } from './enrollment/probe-temporal.ts';
import { stateOf } from './enrollment/services.ts';
import { storageOwner } from './enrollment/storage-owner.ts';
import { installedConfig, survey } from './enrollment/survey.ts';
import { processes, procText } from '../../activities/server/processes.ts';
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
import { finalizeObstacles, finalizeWarnings } from './finalize-obstacles.ts';
import { fullDiskCalls } from './full-disk.ts';
import { configure, keepJob, readJob, startAgent, uninstall } from './installation.ts';
import { diskUse, memberRecords } from './member-records.ts';
import { noteOutages } from './outages.ts';
import { keepSecrets } from './secrets.ts';
import { acceptsSecrets } from './server-condition.ts';
import { serverOutput } from './server-output.ts';

const holderFile = `${home}/holder`;
const agentStartMs = 120_000;

const [purpose = 'migrate'] = process.argv.slice(2);
const held: { lock?: PathLock } = {};

/**
 * Locks the installation for this session, and returns its job, if any. The lock's holder notes
 * each sign of its operator. A holder that notes none is about to end, so this waits for it.
 */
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
    holder.write(`${name}\n${purpose}\n${Math.round(process.uptime())}`, 0).catch(() => {});
  });
  const job = await readJob();
  if (purpose === 'enroll' && job !== null) {
    // The installation is that migration's, so this session must not remove it.
    await held.lock.release();
    delete held.lock;
    throw new Error(openJobText);
  }
  await requireNoOtherAgent();
  return job;
}

async function requireNoOtherAgent(): Promise<void> {
  for (const { pid, argv } of await processes()) {
    if (!/quorumshift(\.mjs)?\0(agent|dev)(\0|$)/.test(argv.join('\0'))) continue;
    if (purpose === 'enroll' && (await procText(pid, 'cgroup')).includes(unitName('agent')))
      continue;
    throw new Error(`an agent runs there (pid ${pid}); use "cluster start", or stop that agent`);
  }
}

function busy(note: string): Error {
  const [who, what] = note.split('\n');
  const command = `quorumshift ${what === 'enroll' ? what : 'migrate'}`;
  return new Error(
    `${who || 'another operator'} is running "${command}" on it; wait, or end that command`,
  );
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

const changes = pLimit(1);

/** Queues a change, because that of an interrupted command must end before a removal. */
function inTurn<Given extends unknown[], Result>(change: (...given: Given) => Promise<Result>) {
  return (...given: Given) => changes(() => change(...given));
}

const operator: Peer<OperatorCalls> = new Peer(process.stdin, process.stdout, {
  claim,
  keepSecrets: inTurn(keepSecrets),
  discover: purpose === 'enroll' ? discoverAgain : discover,
  configure: inTurn(configure),
  startAgent: inTurn(startAgent),
  admitAgent,
  keepJob: inTurn(keepJob),
  acceptsSecrets: inTurn(acceptsSecrets),
  records: inTurn(async (rollout: ClusterRollout) => noteOutages(await memberRecords(rollout))),
  diskUse: inTurn(diskUse),
  serverOutput,
  finalizeObstacles,
  finalizeWarnings,
  ...fullDiskCalls,
  trimAndStart: inTurn((disk) => fullDiskCalls.trimAndStart(disk)),
  uninstall: inTurn(async () => {
    if (held.lock === undefined) return;
    await uninstall();
    // A directory of that name is now the next command's.
    await held.lock.release();
    delete held.lock;
  }),
  survey,
  storageOwner,
  probeTemporal: inTurn(probeTemporal),
  replaceFiles: inTurn(changePlanned),
  applyChange: inTurn(applyChange),
  agentState: () => stateOf('agent'),
  hookProblems: async (cluster) => hookProblems(await installedConfig(), cluster),
  undoChange: inTurn(undoChange),
  settleChange: inTurn(settleChange),
} satisfies MachineCalls);
for (const signal of ['SIGINT', 'SIGHUP', 'SIGTERM']) process.on(signal, () => operator.close());
await operator.closed;
await changes(() => {});
// Nobody has seen the changed agent answer.
await undoChange().catch((error: unknown) =>
  spawnSync('logger', ['-t', 'quorumshift', '--', String(error)]),
);
if (held.lock !== undefined && (await readJob()) === null) await uninstall();
process.exit();
