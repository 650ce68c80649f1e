/** Temporal's own server, as it is deployed: on PostgreSQL, with the default settings. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { Connection } from '@temporalio/client';

import { searchAttributeNames } from '../../core/temporal/search-attributes.ts';
import { productCache } from '../../worker/dev/product-cache.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { freePorts } from './free-ports.ts';
import { PostgresServer } from './postgres-server.ts';
import { proxyEnvironment } from './process-environment.ts';

const run = promisify(execFile);
const version = '1.31.2';
const services = ['frontend', 'history', 'matching', 'worker'];
const databases = ['temporal', 'visibility'];

export class ProductionTemporal {
  readonly namespace = 'default';
  readonly address: string;
  readonly database: PostgresServer;
  readonly #directory: string;
  #process: ChildProcess | null = null;

  private constructor(database: PostgresServer, directory: string, port: number) {
    this.database = database;
    this.#directory = directory;
    this.address = `127.0.0.1:${port}`;
  }

  /** The first call on a machine builds the server with Go, which takes minutes. */
  static async start(): Promise<ProductionTemporal> {
    if (!existsSync(program('server')) || !existsSync(program('sql'))) {
      const packages = ['server', 'tools/sql'].map(
        (path) => `go.temporal.io/server/cmd/${path}@v${version}`,
      );
      await run('go', ['install', ...packages], {
        cwd: '/',
        env: { ...proxyEnvironment(), GOBIN: program('') },
      });
    }
    const database = await PostgresServer.start();
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-temporal-'));
    const port = await freePorts(2 * services.length);
    for (const name of databases) {
      await database.createDatabase(name);
      const at = [
        '--plugin',
        'postgres12',
        '--ep',
        '127.0.0.1',
        '-p',
        `${database.port}`,
        '-u',
        database.user,
        '--db',
        name,
      ];
      await run(program('sql'), [...at, 'setup-schema', '-v', '0.0']);
      await run(
        program('sql'),
        [...at, 'update-schema', '--schema-name', `postgresql/v12/${name}`],
        { maxBuffer: Infinity },
      );
    }
    await writeFile(join(directory, 'server.yaml'), JSON.stringify(configuration(database, port)));
    const server = new ProductionTemporal(database, directory, port);
    await server.restart();
    await server.#prepareNamespace();
    return server;
  }

  async restart(): Promise<void> {
    const args = [
      '--config-file',
      join(this.#directory, 'server.yaml'),
      '--allow-no-auth',
      'start',
    ];
    this.#process = spawn(program('server'), args, { stdio: 'ignore' });
    await eventually('the server answers', () =>
      this.#tried((connection) => connection.workflowService.getSystemInfo({})),
    );
  }

  async #prepareNamespace(): Promise<void> {
    const { namespace } = this;
    const retention = { workflowExecutionRetentionPeriod: { seconds: 86_400 as never } };
    await eventually('the namespace', () =>
      this.#tried(({ workflowService }) =>
        workflowService.registerNamespace({ namespace, ...retention }),
      ),
    );
    const searchAttributes = Object.fromEntries(searchAttributeNames.map((name) => [name, 2]));
    await eventually('the search attributes', () =>
      this.#tried(({ operatorService }) =>
        operatorService.addSearchAttributes({ namespace, searchAttributes }),
      ),
    );
    const query = searchAttributeNames.map((name) => `${name} = "x"`).join(' AND ');
    await eventually('the server knows them', () =>
      this.#tried(({ workflowService }) =>
        workflowService.countWorkflowExecutions({ namespace, query }),
      ),
    );
  }

  async #tried(call: (connection: Connection) => Promise<unknown>): Promise<boolean> {
    const connection = Connection.lazy({ address: this.address });
    const isDone = await connection
      .withDeadline(Date.now() + 10_000, () => call(connection))
      .then(Boolean, () => false);
    await connection.close();
    return isDone;
  }

  async kill(): Promise<void> {
    if (this.#process?.kill('SIGKILL') === true) await once(this.#process, 'exit');
    this.#process = null;
  }

  async close(): Promise<void> {
    await this.kill();
    await this.database.close();
    await rm(this.#directory, { recursive: true });
  }
}

function program(name: string): string {
  return join(productCache(process.env), `temporal-server-${version}`, name);
}

function configuration({ port: databasePort, user }: PostgresServer, port: number): object {
  const connection = {
    pluginName: 'postgres12',
    connectAddr: `127.0.0.1:${databasePort}`,
    connectProtocol: 'tcp',
    user,
    maxConns: 10,
    maxIdleConns: 10,
  };
  const rpc = (i: number) => ({
    grpcPort: port + 2 * i,
    membershipPort: port + 2 * i + 1,
    bindOnLocalHost: true,
  });
  const active = {
    enabled: true,
    initialFailoverVersion: 1,
    rpcName: 'frontend',
    rpcAddress: `127.0.0.1:${port}`,
  };
  return {
    log: { level: 'error' },
    persistence: {
      defaultStore: 'temporal',
      visibilityStore: 'visibility',
      numHistoryShards: 4,
      datastores: Object.fromEntries(
        databases.map((name) => [name, { sql: { ...connection, databaseName: name } }]),
      ),
    },
    global: { membership: { broadcastAddress: '127.0.0.1' } },
    services: Object.fromEntries(services.map((name, i) => [name, { rpc: rpc(i) }])),
    clusterMetadata: {
      failoverVersionIncrement: 10,
      masterClusterName: 'active',
      currentClusterName: 'active',
      clusterInformation: { active },
    },
  };
}
