/** Finds problems that would block every migration on this machine. */
import { opendir } from 'node:fs/promises';
import { join } from 'node:path';

import { hasCode } from '../../core/errors.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import { probeExchange } from '../../storage/binding/fences/probe-exchange.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import type { AgentContext } from '../agent-context.ts';
import type { Finding } from '../contract.ts';
import { checkMachineFamilies } from './family-checks.ts';
import { gatherFindings, Obstacle, type Check } from './findings.ts';
import { requireFreeBytes, requireFreeInodes, spareInodes } from './free-space.ts';
import { requireRunnable } from './hook-checks.ts';

/** How many directory entries are searched for a file with which to test the open-file check. */
const searchedEntries = 1_000;

/** The whole report of a machine must arrive within a few seconds. */
const hostAnswerMs = 2_000;

export async function checkMachine(context: AgentContext): Promise<readonly Finding[]> {
  const { findings, check } = gatherFindings();
  const { roots, hooks, replicas } = context.config;
  for (const root of roots) await checkRoot(context, root, check);
  await check('hooks runnable', 'commands that the agent can run', async () => {
    const own = Object.entries(replicas).flatMap(([replica, { hooks: of }]) =>
      Object.entries(of ?? {}).map(([name, hook]) => [`${name} of ${replica}`, hook] as const),
    );
    await requireRunnable([...Object.entries(hooks), ...own]);
    return 'all are';
  });
  // Both wait for a storage host that hangs.
  const ofHost = gatherFindings();
  await Promise.all([
    checkMachineFamilies(context, check),
    checkStorageHost(context, ofHost.check),
  ]);
  return [...findings, ...ofHost.findings];
}

/** Adds a finding only on a machine that has a storage host. */
async function checkStorageHost({ files, config }: AgentContext, check: Check): Promise<void> {
  const { hostAdminSocket: socket, stateDir } = config;
  if ((await files.stat(socket)) === null) {
    // A storage host removes its socket when it is stopped, but not its replicas' locks.
    const stores = await knownReplicas(files, stateDir);
    const locks = await Promise.all(stores.map(({ directory }) => files.stat(directory.lock)));
    if (locks.every((lock) => lock === null)) return;
  }
  await check('storage host answers', `an answer on ${socket}`, async () => {
    const signal = AbortSignal.timeout(hostAnswerMs);
    try {
      await AdminClient.use({ socket, signal }, (client) => client.schemes());
    } catch (error) {
      if (!signal.aborted && !hasCode(error, 'host.unreachable')) throw error;
      const remedy = 'start or restart the storage host of this machine, and read its log';
      throw new Obstacle(signal.aborted ? 'it hangs' : 'it is not running', remedy);
    }
    return 'it does';
  });
}

async function checkRoot(context: AgentContext, root: string, check: Check): Promise<void> {
  const { files, findHolders, config } = context;
  const isThere = await check(`root ${root}`, 'a directory', async () => {
    if ((await files.stat(root))?.kind !== 'directory') throw new Error('it does not exist');
    return 'it exists';
  });
  if (!isThere) return;
  await check(`atomic exchange in ${root}`, 'renameat2 RENAME_EXCHANGE works', async () => {
    await probeExchange(files, root);
    return 'it does';
  });
  await check(`free space in ${root}`, `at least ${bytesText(config.reserveBytes)}`, () =>
    requireFreeBytes([root], config.reserveBytes),
  );
  await check(`free inodes in ${root}`, `at least ${spareInodes}`, () =>
    requireFreeInodes([root], spareInodes),
  );
  await check(`may look for open files in ${root}`, 'of every process', async () => {
    const file = await anyFile(root);
    if (file === null) return 'there are no files yet';
    await findHolders([file], { mayNotLook: config.mayNotLook, inUse: true });
    return 'it may';
  });
}

/** The first file that a short search finds. */
async function anyFile(root: string): Promise<string | null> {
  const waiting = [root];
  let left = searchedEntries;
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    for await (const entry of await opendir(next)) {
      const path = join(next, entry.name);
      if (entry.isFile()) return path;
      if (entry.isDirectory()) waiting.push(path);
      left -= 1;
      if (left === 0) return null;
    }
  }
  return null;
}
