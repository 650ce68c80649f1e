/** The control plane of `dev`, for as long as the command runs, with the machines' agents. */
import { appendFileSync, existsSync, openSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';

import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import {
  appendKeys,
  createSigningKey,
  readSigningKey,
  signingKeyFile,
  trustedKeysFile,
} from '../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../control/signing/signatures.ts';
import { assert } from '../../core/errors.ts';
import { controlTaskQueue } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { Machines } from '../../remote/machines.ts';
import { temporalGateway } from '../../remote/temporal-gateway.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { controlConfigSchema } from '../../schemas/control-config.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { startDev } from '../../worker/dev/dev.ts';
import { portHolder } from '../../worker/dev/port-holder.ts';
import { whyNoPrivateNetwork } from '../../worker/dev/private-network.ts';
import { resolveTemporalServer } from '../../worker/dev/temporal-server-source.ts';
import { freePort } from '../../worker/dev/temporal-server.ts';
import {
  connectClient,
  temporalFailure,
  temporalTarget,
} from '../../worker/temporal/temporal-connection.ts';
import { serveApi } from '../commands/api.ts';
import { processToken } from '../commands/token.ts';
import { identity } from '../connection/identity.ts';
import { usage } from './options.ts';

export type OwnControlPlane = Awaited<ReturnType<typeof startControlPlane>>;

let foundServer: Promise<{ readonly isExternal: boolean }> | undefined;

/** Finds, installs or reaches the Temporal server, once for each command. */
export function requireTemporal(say: Log): Promise<{ readonly isExternal: boolean }> {
  return (foundServer ??= findServer(say).catch((error: unknown) => {
    throw temporalFailure(temporalTarget(), error);
  }));
}

async function findServer(say: Log): Promise<{ readonly isExternal: boolean }> {
  // A first use downloads the server, which the user should see.
  const wanted = { env: process.env, install: true, external: true, log: say };
  const server = await resolveTemporalServer(wanted);
  const isExternal = server.kind === 'external';
  if (isExternal)
    say(`using the Temporal server at ${server.address}, because of ${server.foundBy}`);
  if (isExternal) await requireOwnNamespace();
  return { isExternal };
}

/** Resolves when every agent polls. */
export async function startControlPlane(machines: Machines, directory: string, say: Log) {
  const { isExternal } = await requireTemporal(say);
  const exposure = isExternal ? null : await whyNoPrivateNetwork();
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await enroll(machines, directory);
  const control = controlConfigSchema.parse({
    controlDir: join(directory, 'control'),
    keyDir: directory,
    api: { listen: '127.0.0.1:0' },
  });
  const logFile = openSync(join(directory, 'log'), 'a');
  const dev = await startDev({
    config: agentConfigSchema.parse({ host: 'operator', stateDir: directory, roots: [directory] }),
    agent: false,
    isPrivate: exposure === null,
    isTied: true,
    control,
    port: await serverPort(directory),
    log: (line) => appendFileSync(logFile, `${new Date().toISOString()} ${line}\n`),
  });
  const client = await connectClient(dev);
  const [api] = await Promise.all([
    serveApi(dev, control, join(directory, 'log')),
    machines.each((link, host) => link.admitAgent(temporalGateway(client, host), dev.namespace)),
  ]);
  const reason = 'for the web page, while migrate runs';
  const token = await processToken(api.store, { name: 'migrate-page', role: 'admin', reason });
  return {
    clientOptions: { client, keyDir: directory },
    address: dev.address,
    namespace: dev.namespace,
    page: `${api.url}/#token=${token.secret}`,
    notes: exposure === null ? [] : [exposedNote(exposure)],
    ended: dev.ended,
    showOnPage: (inventory: DeclaredInventory) => api.store.inventories.put(inventory, identity()),
    stop: async () => {
      try {
        await token.revoke();
      } finally {
        await Promise.allSettled([api.close(), client.connection.close()]);
        await dev.stop();
      }
    },
  };
}

function exposedNote(reason: string): string {
  return `Warning: every user of this machine can reach the embedded Temporal server, end its runs
and replay its orders, because it cannot have a private network namespace:
  ${oneLine(reason)}
That includes every account and every program on this machine, but no other machine.
If you do not trust them, run the command on a machine that only you use.`;
}

/** Each private key is made where it is used, and never leaves that machine. */
async function enroll(machines: Machines, keyDir: string): Promise<void> {
  if (!existsSync(signingKeyFile(keyDir))) await createSigningKey(keyDir);
  const own = publicKeyOf(await readSigningKey(keyDir));
  const keys = await machines.each(async (link, name) => {
    const key = await link.call('startAgent', own);
    assert(/^[0-9a-f]{64}$/.test(key), 'a machine answers with its public key');
    return { role: 'machine', name, key, isRevoked: false } as const;
  });
  await rm(trustedKeysFile(keyDir), { force: true });
  await appendKeys(keyDir, [
    { role: 'orders', name: 'operator', key: own, isRevoked: false },
    ...keys,
  ]);
}

/**
 * A free port, or that of the server which a killed command of an earlier release has left. `dev`
 * then ends that server.
 */
async function serverPort(directory: string): Promise<number> {
  const file = join(directory, 'port');
  const last = Number(await readFile(file, 'utf8').catch(() => 0));
  if ((await portHolder(last))?.command.some((word) => word.startsWith(directory))) return last;
  const port = await freePort(0);
  await writeFile(file, String(port));
  return port;
}

/** Two control planes would take each other's tasks, without each other's keys and audit log. */
async function requireOwnNamespace(): Promise<void> {
  const { workflowService, connection, options } = await connectClient();
  const { namespace } = options;
  const { pollers } = await workflowService.describeTaskQueue({
    namespace,
    taskQueue: { name: controlTaskQueue },
  });
  await connection.close();
  const other = pollers.find((poller) => {
    const [, pid, computer] = /(\d+)@([\w.-]+)/.exec(poller.identity ?? '') ?? [];
    return computer !== hostname() || isRunning(Number(pid));
  });
  if (other === undefined) return;
  throw usage(
    `the Temporal namespace ${namespace} has had a control worker in the last minutes (${other.identity}): set TEMPORAL_NAMESPACE to another one, or unset TEMPORAL_ADDRESS`,
  );
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return isErrno(error, 'EPERM');
  }
}
