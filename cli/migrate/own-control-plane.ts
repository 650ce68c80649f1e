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
import { assert, fail } from '../../core/errors.ts';
import { longestGateSeconds } from '../../core/gates/gates.ts';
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
import { jobGate } from './job-rollout.ts';
import { usage, type MigrateOptions } from './options.ts';
import { ask } from './text/prompts.ts';

export type OwnControlPlane = Awaited<ReturnType<typeof startControlPlane>>;

let foundServer: Promise<void> | undefined;

/**
 * Finds, installs or reaches the Temporal server, once for each command.
 * @throws `migrate.exposed`
 */
export function requireTemporal(options: MigrateOptions, say: Log): Promise<void> {
  return (foundServer ??= findServer(options, say).catch((error: unknown) => {
    throw temporalFailure(temporalTarget(), error);
  }));
}

async function findServer(options: MigrateOptions, say: Log): Promise<void> {
  // A first use downloads the server, which the user should see.
  const wanted = { env: process.env, install: true, external: true, log: say };
  const server = await resolveTemporalServer(wanted);
  if (server.kind !== 'external') return requirePrivacy(options);
  say(`using the Temporal server at ${server.address}, because of ${server.foundBy}`);
  await requireOwnNamespace();
}

/**
 * Temporal's embedded server has neither authentication nor Unix sockets, so only a namespace can
 * close its ports. `--yes` confirms a plan, but does not answer this question.
 */
async function requirePrivacy({ trustLocalUsers }: MigrateOptions): Promise<void> {
  const exposure = trustLocalUsers === true ? null : await whyNoPrivateNetwork();
  if (exposure === null) return;
  const error = fail('migrate.exposed', { reason: oneLine(exposure) });
  const question = `${error.message}
They could end its runs, and replay its orders at a time that costs the cluster its quorum.
Do you trust every account and program on this machine?`;
  if (!process.stdin.isTTY || (await ask(question, 'trust', 'cancel')) !== 'trust') throw error;
}

/**
 * Starts the control plane. No step runs before `admitAgents`. Call {@link requireTemporal} first.
 */
export async function startControlPlane(
  machines: Machines,
  directory: string,
  { gate, finalize }: Pick<MigrateOptions, 'gate' | 'finalize'>,
) {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const port = await serverPort(directory);
  const control = controlConfigSchema.parse({
    controlDir: join(directory, 'control'),
    keyDir: directory,
    api: { listen: '127.0.0.1:0' },
    ...(gate !== undefined && {
      gates: {
        [jobGate]: {
          exec: ['sh', '-c', gate],
          timeoutSeconds: longestGateSeconds,
          showOutput: true,
        },
      },
    }),
  });
  const logFile = openSync(join(directory, 'log'), 'a');
  // The servers start their agents while this machine starts Temporal.
  const enrolled = enroll(machines, directory);
  const allStarted = Promise.allSettled([enrolled]);
  const dev = await startDev({
    config: agentConfigSchema.parse({ host: 'operator', stateDir: directory, roots: [directory] }),
    agent: false,
    control,
    port,
    onServer: () => enrolled,
    log: (line) => appendFileSync(logFile, `${new Date().toISOString()} ${line}\n`),
  }).catch(async (error: unknown) => {
    // No agent may start after the clean-up.
    await allStarted;
    throw error;
  });
  const client = await connectClient(dev);
  // A finalize takes only seconds, so it skips loading and starting the API.
  const pages = finalize === true ? null : await import('./own-page.ts');
  const page = await pages?.servePage(dev, control, join(directory, 'log'));
  return {
    clientOptions: { client, keyDir: directory },
    address: dev.address,
    namespace: dev.namespace,
    page: page?.address ?? null,
    /** Resolves when every agent polls. */
    admitAgents: () =>
      machines.each((link, host) => link.admitAgent(temporalGateway(client, host), dev.namespace)),
    ended: dev.ended,
    showOnPage: (inventory: DeclaredInventory) => page?.show(inventory),
    stop: async () => {
      try {
        await page?.close();
      } finally {
        await client.connection.close().catch(() => {});
        await dev.stop();
      }
    },
  };
}

/**
 * Creates and enrolls the keys. Each private key is made where it is used, and never leaves that
 * machine.
 */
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
 * Returns a free port, or the port of a server that a killed command of an earlier release has left
 * running. `dev` then ends that server.
 */
async function serverPort(directory: string): Promise<number> {
  const file = join(directory, 'port');
  const last = Number(await readFile(file, 'utf8').catch(() => 0));
  if ((await portHolder(last))?.command.some((word) => word.startsWith(directory))) return last;
  const port = await freePort(0);
  await writeFile(file, String(port));
  return port;
}

/**
 * Refuses a namespace that another control plane uses. Two control planes would take each other's
 * tasks, without each other's keys and audit log.
 */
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
