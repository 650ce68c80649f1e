/**
 * Everything in one process tree: a Temporal server, the control worker, the store worker and this
 * machine's agent, which is a process of its own. Other accounts cannot reach the server, where the
 * system allows that (private-network.ts), and cannot sign orders (dev-keys.ts).
 */
import { join } from 'node:path';

import { startOwnServer, type RunningServer } from './own-server.ts';
import { fail } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { controlConfigSchema, type ControlConfig } from '../../schemas/control-config.ts';
import { AgentProcess, type AgentEnd } from '../agent/agent-process.ts';
import { endsText } from '../agent/crash-counter.ts';
import { createControlWorker } from '../control/control-worker.ts';
import { createStoreWorker } from '../control/store-worker.ts';
import type { LogFormat } from '../process-log.ts';
import { requireListening } from '../temporal/require-listening.ts';
import { temporalTarget, type TemporalTarget } from '../temporal/temporal-connection.ts';
import { connectWorker } from '../temporal/worker-connection.ts';
import { ensureOrderKey, withDevKeys } from './dev-keys.ts';
import { whyNoPrivateNetwork } from './private-network.ts';
import { holdStateDir } from './state-dir-lock.ts';
import { findTemporalBinary, resolveTemporalServer } from './temporal-server-source.ts';
import { endLeftServer, isFreePort } from './temporal-server.ts';

export interface DevEnvironment extends TemporalTarget {
  /** Where the web UI is; null for a server that somebody else runs. */
  readonly uiUrl: string | null;
  /** The control plane's key directory, which `dev` may have created for itself. */
  readonly keyDir: string | undefined;
  /** The current agent's pid. The agent is restarted if it exits unexpectedly. */
  readonly agentPid: () => number | undefined;
  /** Resolves when everything has ended; rejects when a worker or the server failed. */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

export interface DevOptions {
  readonly config: AgentConfig;
  readonly log: Log;
  readonly logFormat?: LogFormat;
  /** If false, no agent is started. This is for programs that start their own. */
  readonly agent?: boolean;
  /** By default, the store is in the agent's state directory, and no notifications are sent. */
  readonly control?: ControlConfig;
  /** Defaults to free ports. */
  readonly port?: number;
  readonly uiPort?: number;
  /**
   * Awaited before any worker polls, with the directory of the keys that `dev` has created, if any.
   */
  readonly onServer?: (server: TemporalTarget, ownKeyDir: string | undefined) => unknown;
  /** Receives the agent's log. Defaults to this process's stderr. */
  readonly agentOutput?: (text: string) => void;
  /** Called, in addition to logging, when the agent has exited unexpectedly. */
  readonly onAgentEnd?: (end: AgentEnd) => void;
}

/**
 * The default configuration of the control plane, whose store is in the agent's state directory.
 */
export function devControlConfig({ stateDir }: AgentConfig): ControlConfig {
  return controlConfigSchema.parse({ controlDir: join(stateDir, 'control') });
}

/**
 * @throws `dev.running`, `dev.server-away`, `temporal.no-server`, `temporal.start-failed`,
 *   `temporal.unavailable`, `agent.not-started`
 */
export async function startDev(options: DevOptions): Promise<DevEnvironment> {
  const held = await holdStateDir(options.config.stateDir, options.log);
  try {
    const keyed = await withOwnKeys(options);
    const server = await startServer(options);
    try {
      await options.onServer?.(server, keyed?.control.keyDir);
      const workers = await startWorkers(server, { ...options, ...keyed });
      server.endStartup?.();
      return {
        ...workers,
        stop: async () => {
          await held.ending();
          await workers.stop();
          await server.stop();
          await held.release();
        },
      };
    } catch (error) {
      await server.stop();
      throw error;
    }
  } catch (error) {
    await held.release();
    throw error;
  }
}

/**
 * Adds the keys of `dev` to both configurations. Null if either configuration has its own setting
 * for keys.
 */
async function withOwnKeys({
  config,
  control = devControlConfig(config),
}: DevOptions): Promise<{ config: AgentConfig; control: ControlConfig } | null> {
  if (config.signing !== undefined || control.keyDir !== undefined) return null;
  const keyDir = join(config.stateDir, 'dev-keys');
  await ensureOrderKey(keyDir);
  return { config: await withDevKeys(config, keyDir), control: { ...control, keyDir } };
}

async function startWorkers(server: RunningServer, options: DevOptions): Promise<DevEnvironment> {
  const { config, log } = options;
  const { address, namespace, uiUrl } = server;
  const connection = await connectWorker(server, log);
  const keyDir = options.control?.keyDir;
  const control = await createControlWorker({ connection, address, namespace, log, keyDir });
  const store = await createStoreWorker({
    connection,
    address,
    namespace,
    config: options.control ?? devControlConfig(config),
    log,
  });
  const agent = options.agent === false ? null : await startAgent(server, options);
  const runs = [control.run(), store.run()];
  const ended = Promise.all(runs).then(() => {});
  const endedOrFailed = Promise.race([ended, server.failed]);
  // The caller may not await this promise yet, because it may have something else to start first.
  endedOrFailed.catch(() => {});
  // `migrate` reads its rollout's status next, which a run of an earlier release cannot report.
  await Promise.race([control.handedOver, endedOrFailed.catch(() => {})]);
  return {
    address,
    namespace,
    uiUrl,
    keyDir,
    agentPid: () => agent?.pid,
    ended: endedOrFailed,
    stop: async () => {
      control.shutdown();
      store.shutdown();
      await agent?.stop();
      await Promise.allSettled(runs);
      // A worker that could not drain still holds the connection, so the close may fail.
      await connection.close().catch(() => {});
    },
  };
}

function startAgent({ address, namespace }: TemporalTarget, options: DevOptions) {
  const { config, log, logFormat = 'text', onAgentEnd } = options;
  return AgentProcess.start({
    config,
    target: { address, namespace },
    logFormat,
    output: options.agentOutput ?? ((text) => void process.stderr.write(text)),
    onEnd: (end) => {
      const { why, ends, isMany } = end;
      if (isMany) log(endsText(config.host, ends, why), {}, 'error');
      else log(`the agent has exited and is restarting: ${why}`, {}, 'warn');
      onAgentEnd?.(end);
    },
  });
}

/**
 * Whether the configured address is the one where this `dev` should start its own server. `dev`
 * tells users to set that address in other shells, and may itself be restarted from such a shell.
 */
async function isOwnAddress(address: string, port = 0): Promise<boolean> {
  const isHere = [`127.0.0.1:${port}`, `localhost:${port}`].includes(address);
  return isHere && (await isFreePort(port));
}

async function startServer({ config, log, port, uiPort }: DevOptions): Promise<RunningServer> {
  const { namespace } = temporalTarget();
  const given = { env: process.env, install: true, log };
  const configured = await resolveTemporalServer({ ...given, external: true });
  const isOurs = configured.kind === 'external' && (await isOwnAddress(configured.address, port));
  const found = isOurs ? await findTemporalBinary(given) : configured;
  if (found.kind === 'external') {
    const { address, foundBy } = found;
    await requireListening(address).catch((cause: unknown) => {
      throw fail('dev.server-away', { address, foundBy }, { cause });
    });
    log(`using the Temporal server at ${address} (${foundBy})`);
    return { address, namespace, uiUrl: null, failed: new Promise(() => {}), stop: async () => {} };
  }
  const dbFile = join(config.stateDir, `temporal-${found.serverVersion}.db`);
  const left = port === undefined ? null : await endLeftServer({ dbFile, port });
  if (left !== null)
    log(`stopped the Temporal server (process ${left}) that a killed dev left behind`);
  const exposure = await whyNoPrivateNetwork();
  if (exposure !== null) {
    const can = 'read, pause and terminate runs, because Temporal has no private network namespace';
    log(`other users of this machine can ${can}: ${oneLine(exposure)}`, {}, 'warn');
  }
  return startOwnServer(
    {
      bin: found.binary,
      dbFile,
      isPrivate: exposure === null,
      isTied: true,
      namespace,
      ...(port !== undefined && { port }),
      ...(uiPort !== undefined && { uiPort }),
    },
    log,
  );
}
