/**
 * The storage host: a process that keeps the durable state of many replicas for the Raft processes
 * of its machine, over gRPC on a unix socket. It knows nothing of Temporal.
 */
import { chmod, rm } from 'node:fs/promises';
import { createConnection } from 'node:net';
import { setDefaultHighWaterMark } from 'node:stream';

import { Server, ServerCredentials } from '@grpc/grpc-js';
import pTimeout from 'p-timeout';

import { fail, messageOf } from '../core/errors.ts';
import { replicaText } from '../core/ids.ts';
import type { Log } from '../core/log.ts';
import { adminSocketOf, type HostConfig } from '../schemas/host-config.ts';
import { ownPaths } from '../storage/binding/fences/parking.ts';
import type { FamilyRegistry } from '../storage/family-registry.ts';
import { isErrno } from '../storage/files/durable-files.ts';
import type { FileLayer } from '../storage/files/file-layer.ts';
import { listenFailure } from '../storage/files/system-errors.ts';
import { reopenElsewhere } from './disk-checks/reopen-check.ts';
import { digestElsewhere } from './disk-checks/restart-check.ts';
import { explainDenial } from './foreign-files.ts';
import { adoptAll } from './handover/claims.ts';
import { initializeState } from './handover/initialize-state.ts';
import { ProcessReplicas } from './handover/process-replicas.ts';
import { HostActivity } from './metrics/host-activity.ts';
import type { HostMetrics } from './metrics/host-metrics.ts';
import { StorageHostAdminService } from './proto/gen/storage_host_admin.ts';
import { storageHostAdminCalls } from './protocol/admin-calls.ts';
import { ClientListener } from './protocol/client-listener.ts';
import { maxWriteBytes, storageHostCalls } from './protocol/host-calls.ts';
import { servedService } from './protocol/read-responses.ts';
import { findReplica } from './replicas/find-replica.ts';
import { HostedReplicas, type HostedReplica } from './replicas/hosted-replicas.ts';
import { readRegistrations, type Registration } from './replicas/registration.ts';
import { replicaAlarms } from './replicas/replica-status.ts';
import type { ServedReplicaOptions } from './replicas/served-replica-options.ts';
import { ServedReplica } from './replicas/served-replica.ts';

/** Beyond the entries: names, metadata, framing. */
const messageOverheadBytes = 1024 * 1024;
const maxMessageBytes = maxWriteBytes + messageOverheadBytes;
/**
 * The messages that a call buffers beyond those requested or read by the client. A message may be
 * 64 MiB, and Node would buffer sixteen per call.
 */
const bufferedMessages = 2;
/**
 * How long clients may take to close their connections once everything is finished. A client that
 * reads only during its calls, as the C++ client does, does not notice that the storage host has
 * closed its end.
 */
const lastConnectionsMs = 500;
/** How far the watermark may lag. */
const advanceEveryMs = 1000;

export interface StorageHostOptions {
  readonly config: HostConfig;
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly log: Log;
  /** How long a replica that does not answer delays the others; 10 s by default. */
  readonly patienceMs?: number;
}

export class StorageHost {
  readonly #servers: readonly Server[];
  readonly #clients: ClientListener;
  readonly #hosted: HostedReplicas;
  readonly #advancing: NodeJS.Timeout;
  readonly #config: HostConfig;
  readonly #activity: HostActivity;
  readonly #metrics: HostMetrics | null;

  readonly #log: Log;

  private constructor(
    { config, log }: StorageHostOptions,
    running: {
      servers: readonly Server[];
      clients: ClientListener;
      hosted: HostedReplicas;
      activity: HostActivity;
      metrics: HostMetrics | null;
    },
  ) {
    this.#config = config;
    this.#log = log;
    this.#servers = running.servers;
    this.#clients = running.clients;
    this.#hosted = running.hosted;
    this.#activity = running.activity;
    this.#metrics = running.metrics;
    this.#advancing = setInterval(() => this.#advance(), advanceEveryMs);
  }

  /**
   * Opens every replica of the configuration, then listens. A replica that cannot be served safely
   * is refused individually, and its calls return the reason. A replica whose disk does not answer
   * is refused until it does.
   * @throws `listen.failed` when another storage host listens on a socket, `host.foreign-files`
   */
  static start(options: StorageHostOptions): Promise<StorageHost> {
    return StorageHost.#start(options).catch(async (error: unknown) => {
      throw await explainDenial(error, () => pathsOf(options));
    });
  }

  static async #start(options: StorageHostOptions): Promise<StorageHost> {
    const { config, families, log, patienceMs } = options;
    const { socket, socketMode, adminSocketMode } = config;
    const adminSocket = adminSocketOf(config);
    for (const path of socketsOf(config)) await freeSocket(path);
    const { idleMs, most } = config.snapshotStreams;
    const activity = new HostActivity({ mostSnapshotStreams: most });
    const metrics = await newMetrics(config);
    const files = activity.counting(options.files);
    const { stateDir } = config;
    await initializeState(options.files, config).catch((error: unknown) => {
      log(`processes cannot create replicas by themselves: ${messageOf(error)}`, {}, 'warn');
    });
    const hostedOf = hostedReplicas({ ...options, files }, metrics);
    const replicas = (await allReplicas(files, options)).map(hostedOf);
    const given = { files, families, stateDir, log, replicas, hostedOf };
    const hosted = await HostedReplicas.open({ ...given, patienceMs });
    const clientCalls = newServer();
    const { roots } = config;
    const processes = new ProcessReplicas(hosted, { families, log });
    const places = { files, families, roots };
    await adoptAll({ hosted, places, stateDir }, log);
    const calls = storageHostCalls({ hosted, processes, activity, idleMs, places, stateDir });
    clientCalls.addService(servedService, calls);
    const admin = newServer();
    const { appendGuard } = config;
    admin.addService(
      StorageHostAdminService,
      storageHostAdminCalls({ hosted, processes, families, activity, appendGuard }),
    );
    if (config.metrics !== null)
      await metrics?.listen(config.metrics, {
        replicas: hosted.all,
        activity,
        alarmsOf: (name) => replicaAlarms(hosted, name),
      });
    const clients = new ClientListener(clientCalls, {
      find: (replica) => findReplica(hosted.all, replica),
      maxMessageBytes,
      activity,
    });
    await listen((path) => bound(admin, path), { path: adminSocket, mode: adminSocketMode });
    await listen((path) => clients.listen(path), { path: socket, mode: socketMode });
    // Processes report their later changes, but could not reach the socket until now.
    await adoptAll({ hosted, places, stateDir }, log);
    const servers = [clientCalls, admin];
    return new StorageHost(options, { servers, clients, hosted, activity, metrics });
  }

  /**
   * Accepts no new call, finishes all operations, and closes every replica.
   * @returns the replicas that could not be closed: end the process without them
   */
  async stop(): Promise<readonly string[]> {
    clearInterval(this.#advancing);
    this.#clients.close();
    const stopped = this.#servers.map(
      (server) => new Promise<void>((resolve) => server.tryShutdown(() => resolve())),
    );
    const late = await this.#hosted.close();
    for (const name of late) {
      this.#log(
        `${name} was not closed, because its disk does not respond`,
        { replica: name },
        'error',
      );
    }
    for (const server of this.#servers) server.forceShutdown();
    this.#clients.end();
    await pTimeout(Promise.all(stopped), { milliseconds: lastConnectionsMs, fallback: () => null });
    await this.#metrics?.stop();
    this.#activity.stop();
    for (const path of socketsOf(this.#config)) await rm(path, { force: true });
    return late;
  }

  #advance(): void {
    for (const served of this.#hosted.all.values()) {
      // A watermark that lags is safe. The next mutation reveals the cause.
      if (served instanceof ServedReplica) served.advanceWatermark().catch(() => {});
    }
  }
}

function newServer(): Server {
  // The calls of grpc-js are Node object streams, and accept no other limit.
  setDefaultHighWaterMark(true, bufferedMessages);
  return new Server({
    'grpc.max_receive_message_length': maxMessageBytes,
    'grpc.max_send_message_length': maxMessageBytes,
  });
}

function socketsOf(config: HostConfig): readonly string[] {
  const { socket, metrics } = config;
  const ofMetrics = metrics !== null && 'socket' in metrics ? [metrics.socket] : [];
  return [socket, adminSocketOf(config), ...ofMetrics];
}

/** The paths that the configuration names. A replica with an invalid URI has none. */
function pathsOf({ config, families }: StorageHostOptions): readonly string[] {
  const ofReplicas = config.replicas.flatMap(({ uri }) => {
    try {
      return ownPaths(families, typeof uri === 'string' ? families.expand(uri) : uri);
    } catch {
      return [];
    }
  });
  return [...socketsOf(config), config.stateDir, ...ofReplicas];
}

/** Creates the metrics. Null unless metrics are configured. Only then is prom-client loaded. */
async function newMetrics({ metrics }: HostConfig): Promise<HostMetrics | null> {
  if (metrics === null) return null;
  const { HostMetrics: Metrics } = await import('./metrics/host-metrics.ts');
  return new Metrics();
}

/** The configured replicas, then the registered ones. */
async function allReplicas(
  files: FileLayer,
  { config, families }: StorageHostOptions,
): Promise<Registration[]> {
  const { stateDir, replicas } = config;
  const configured = replicas.map(({ cluster, member, uri, create }) => ({
    replica: { cluster, member },
    uris: () => (typeof uri === 'string' ? families.expand(uri) : uri),
    create,
  }));
  const names = new Set(configured.map(({ replica }) => replicaText(replica)));
  const registered = await readRegistrations({ files, stateDir });
  return [...configured, ...registered.filter(({ replica }) => !names.has(replicaText(replica)))];
}

/** Returns a function that gives each replica the options with which it is served. */
function hostedReplicas(
  { config, files, families, log }: StorageHostOptions,
  metrics: HostMetrics | null,
): (given: Registration) => HostedReplica {
  const { stateDir, onMirrorFailure: onFailure, mirrorLimitMs: limitMs, slowMirror: slow } = config;
  const policy = { onFailure, limitMs, slow };
  const { fullValidationEverySeconds } = config;
  const by = `storage host (pid ${process.pid})`;
  const elsewhere: Pick<ServedReplicaOptions, 'digestElsewhere' | 'reopenElsewhere'> = {
    digestElsewhere: (uris, signal) => digestElsewhere(uris, signal, families.modules),
    reopenElsewhere: (instances, signal, how) =>
      reopenElsewhere(instances, signal, families.modules, how),
  };
  return ({ replica, uris: urisOf, create }) => {
    const appended = metrics?.appendsOf(replicaText(replica));
    const watched = appended === undefined ? {} : { appended };
    const options = () => {
      const uris = urisOf();
      const shared = { policy, fullValidationEverySeconds, by, log, ...watched };
      return {
        files,
        families,
        stateDir,
        replica,
        uris,
        create,
        ...elsewhere,
        ...shared,
      };
    };
    return { replica, options };
  };
}

function bound(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.bindAsync(`unix:${path}`, ServerCredentials.createInsecure(), (error) =>
      error === null ? resolve() : reject(error),
    );
  });
}

/** Listens on a Unix socket. Only the socket's owner may connect, from the moment it exists. */
async function listen(
  bind: (path: string) => Promise<void>,
  { path, mode }: { readonly path: string; readonly mode: string },
): Promise<void> {
  const mask = process.umask(0o177);
  try {
    await bind(path);
  } catch (cause) {
    throw listenFailure(path, cause);
  } finally {
    process.umask(mask);
  }
  await chmod(path, Number.parseInt(mode, 8));
}

/**
 * Removes a socket that a killed storage host left. A socket that responds belongs to another one.
 */
async function freeSocket(path: string): Promise<void> {
  const state = await new Promise<'answers' | 'dead' | 'absent'>((resolve, reject) => {
    const connection = createConnection(path);
    connection.once('connect', () => {
      connection.destroy();
      resolve('answers');
    });
    connection.once('error', (error) => {
      if (isErrno(error, 'ENOENT')) resolve('absent');
      else if (isErrno(error, 'ECONNREFUSED')) resolve('dead');
      else reject(error);
    });
  });
  if (state === 'answers') {
    throw fail('listen.failed', {
      address: path,
      reason: 'another storage host listens on this socket',
    });
  }
  if (state === 'dead') await rm(path);
}
