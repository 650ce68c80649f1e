/**
 * A machine and a control plane made of real processes: an agent and a control worker, each started
 * by the command line that users have, against a real Temporal server.
 */
import { execFile } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { contractVersion, type ReplicaName } from '../../../core/ids.ts';
import { migrationInputSchema, type MigrationInput } from '../../../schemas/migration.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { digestInstance } from '../../../storage/equivalence/state-digest.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import type { StateDigest } from '../../../storage/image/state-section.ts';
import type { MigrateReplicaResult } from '../../../workflows/messages.ts';
import { startHost, type HostPlace, type HostProcess } from '../../host/support/host-process.ts';
import { programWithBarriers } from './phase-barrier.ts';
import { begin, ProductEnvironment, type Beginnings } from './product-environment.ts';

export { eventually, statusOf } from './eventually.ts';

export const fixtures = resolve('test/fixtures/braft');

let environments = 0;

/** A machine whose storage host runs already. */
export interface MachineAt {
  readonly replica: ReplicaName;
  /** Where its instances lie. */
  readonly data: string;
  readonly stateDir: string;
  readonly adminSocket: string;
}

export interface EnvironmentOptions {
  readonly address: string;
  readonly namespace: string;
  /** Returns the agent's hooks for the environment's root directory. */
  readonly hooks?: (root: string) => Readonly<Record<string, unknown>>;
  /** Of the agent's configuration, by `<cluster>/<member>`. */
  readonly replicas?: Readonly<Record<string, unknown>>;
  /** Absent: a machine of its own. */
  readonly at?: MachineAt;
  /** Whether the agent obeys the barriers of phase-barrier.ts. */
  readonly hasBarriers?: boolean;
}

export class MigrationEnvironment extends ProductEnvironment {
  readonly data: string;
  readonly stateDir: string;
  readonly host: string;
  readonly replica: ReplicaName;
  readonly client: MigrationClient;
  readonly #agentProgram: string | undefined;

  static async create(options: EnvironmentOptions): Promise<MigrationEnvironment> {
    const { address, namespace } = options;
    const beginnings = await begin('e2e', { address, namespace });
    const environment = new MigrationEnvironment(beginnings, options);
    await mkdir(environment.data, { recursive: true });
    await writeFile(
      environment.configFile,
      JSON.stringify({
        host: environment.host,
        stateDir: environment.stateDir,
        roots: [environment.data],
        hostAdminSocket: options.at?.adminSocket ?? environment.hostPlace.adminSocket,
        reserveBytes: 0,
        // Tests run as anyone, and in sandboxes whose init shows nothing.
        mayNotLook: 'pass-over',
        signing: { enforce: false },
        ...(options.hooks && { hooks: options.hooks(environment.root) }),
        ...(options.replicas && { replicas: options.replicas }),
      }),
    );
    return environment;
  }

  private constructor(beginnings: Beginnings, { at, hasBarriers }: EnvironmentOptions) {
    super(beginnings);
    this.#agentProgram = hasBarriers === true ? programWithBarriers : undefined;
    environments += 1;
    const unique = `${process.pid}-${environments}`;
    this.data = at?.data ?? this.path('data');
    this.stateDir = at?.stateDir ?? this.path('state');
    this.host = `h${unique}`;
    this.replica = at?.replica ?? { cluster: 'kv', member: `n${unique}` };
    this.client = new MigrationClient({ client: this.temporal, identity: 'test' });
  }

  get configFile(): string {
    return this.path('agent.json');
  }

  /** The paths of a storage host that serves the environment's replica from `local://<data>/a`. */
  get hostPlace(): HostPlace {
    const sockets = { socket: this.path('host.sock'), adminSocket: this.path('admin.sock') };
    return { directory: this.root, config: this.path('host.json'), ...sockets };
  }

  /** Starts it, with an empty replica the first time. */
  async startHost(): Promise<HostProcess> {
    const { socket, adminSocket, config } = this.hostPlace;
    const replicas = [{ ...this.replica, uri: this.uri('local', 'a'), create: true }];
    const { stateDir } = this;
    await writeFile(config, JSON.stringify({ stateDir, socket, adminSocket, replicas }));
    return startHost(this.hostPlace);
  }

  get store(): RecordStore {
    return this.storeOf(this.replica);
  }

  storeOf(replica: ReplicaName): RecordStore {
    const { stateDir } = this;
    return new RecordStore({ files: nodeFileLayer, stateDir, replica, now: () => new Date() });
  }

  uri(scheme: string, name: string): string {
    return `${scheme}://${join(this.data, name)}`;
  }

  /** Unpacks a directory that real braft wrote; returns its URI. */
  async unpack(fixture: string, name: string): Promise<string> {
    const directory = join(this.data, name);
    await mkdir(directory, { recursive: true });
    await promisify(execFile)('tar', ['xzf', join(fixtures, `${fixture}.tar.gz`), '-C', directory]);
    return `local://${directory}`;
  }

  /** Starts `agent` or `control` and waits until it says that it is ready. */
  async start(name: 'agent' | 'control', ...more: readonly string[]): Promise<void> {
    if (name === 'control') await this.launch(name, [name, '--no-store', ...more]);
    else await this.launch(name, [name, '--config', this.configFile, ...more], this.#agentProgram);
  }

  input(given: {
    readonly source: string;
    readonly target: string;
    readonly id?: string;
    readonly policy?: Partial<MigrationInput['policy']>;
    /** Another replica of the same machine. */
    readonly replica?: ReplicaName;
  }): MigrationInput {
    const families = defaultFamilies();
    return migrationInputSchema.parse({
      contractVersion,
      migrationId: given.id ?? 'm1',
      replica: given.replica ?? this.replica,
      host: this.host,
      source: families.expand(given.source),
      target: families.expand(given.target),
      policy: { finalize: 'auto', ...given.policy },
      standalone: { by: 'test', note: 'the only replica' },
      requestedBy: 'test',
    });
  }

  /**
   * Waits for the migration's result. Fails at once if the migration is held, or waits for an
   * operator because a step failed.
   */
  async outcome(): Promise<MigrateReplicaResult> {
    for await (const report of this.client.watch(this.replica, { intervalMs: 250 })) {
      const waiting = report.status?.waiting;
      if (waiting?.kind === 'failed' || waiting?.kind === 'held') {
        throw new Error(`${report.status?.phase ?? ''}: ${waiting.reason}`);
      }
    }
    return this.client.result(this.replica);
  }

  async digest(uri: string): Promise<StateDigest> {
    const families = defaultFamilies();
    const instance = await families.open(families.expand(uri), 'read-only', {
      files: nodeFileLayer,
    });
    try {
      return await digestInstance(instance);
    } finally {
      await instance.close();
    }
  }
}
