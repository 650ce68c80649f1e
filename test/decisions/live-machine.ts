/**
 * A machine whose replica is served, in this process. It omits the checks that start another
 * process, which test/host/disk-checks/ covers.
 */
import { promisify } from 'node:util';

import { Server, ServerCredentials } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';

import { quiet } from '../../core/log.ts';
import type { Side } from '../../core/migration/losses.ts';
import { ProcessReplicas } from '../../host/handover/process-replicas.ts';
import { HostActivity } from '../../host/metrics/host-activity.ts';
import { StorageHostAdminService } from '../../host/proto/gen/storage_host_admin.ts';
import { storageHostAdminCalls } from '../../host/protocol/admin-calls.ts';
import { HostedReplicas } from '../../host/replicas/hosted-replicas.ts';
import type { ServedReplicaOptions } from '../../host/replicas/served-replica-options.ts';
import { ServedReplica } from '../../host/replicas/served-replica.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { ModelMutation } from '../../storage/testing/state-model.ts';
import { replica } from '../activities/steps/machine-driver.ts';
import { families, Machine } from './machine.ts';

type Writes = (lastIndex: bigint) => readonly ModelMutation[];

export class LiveMachine extends Machine {
  /** Runs when a new mirror is closed, and about to be read as after a restart. */
  beforeReadBack: () => unknown = () => {};
  #running: { hosted: HostedReplicas; admin: Server; activity: HostActivity } | null = null;

  get options(): ServedReplicaOptions {
    const { files, root, source: uris } = this;
    return {
      files,
      families,
      replica,
      uris,
      stateDir: `${root}/state`,
      create: false,
      policy: { onFailure: 'detach', limitMs: null },
      fullValidationEverySeconds: 86_400,
      by: 'operator',
      log: quiet,
      digestElsewhere: async (closed) => {
        await this.beforeReadBack();
        const instance = await families.open(closed, 'read-only', { files });
        try {
          return (await digestInstance(instance)).root;
        } finally {
          await instance.close();
        }
      },
    };
  }

  get served(): ServedReplica {
    const served = this.#running?.hosted.all.get('c1/m1') ?? new Error('the storage host is down');
    if (served instanceof ServedReplica) return served;
    throw served;
  }

  override async install(): Promise<void> {
    await super.install();
    await this.restart();
  }

  /** Anywhere else, a restart could drop a proof or detach a side. */
  override canBeSavedAfter(beginning: string): boolean {
    return /^(at soak|at validate|dual write|dual write, prove, cut over)$/.test(beginning);
  }

  override async restart(): Promise<void> {
    await this.stop();
    const one = { replica, options: () => this.options };
    const hosted = await HostedReplicas.open({
      ...this.options,
      replicas: [one],
      hostedOf: () => one,
      patienceMs: 600_000,
    });
    const [admin, activity] = [new Server(), new HostActivity({ mostSnapshotStreams: 1 })];
    this.#running = { hosted, admin, activity };
    onTestFinished(() => this.stop());
    const processes = new ProcessReplicas(hosted, { families, log: quiet });
    admin.addService(
      StorageHostAdminService,
      storageHostAdminCalls({ hosted, processes, families, activity, appendGuard: null }),
    );
    await promisify(admin.bindAsync.bind(admin))(
      `unix:${this.socket}`,
      ServerCredentials.createInsecure(),
    );
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = null;
    running?.admin.forceShutdown();
    running?.activity.stop();
    await running?.hosted.close();
  }

  /** Writes as the node does, to both sides. */
  async writeAsNode(writes: Writes): Promise<void> {
    const { served } = this;
    const { epoch, state } = await served.open({ opener: '', resumes: 0n });
    await this.apply(
      {
        apply: (mutation) => served.apply(epoch, mutation),
        snapshots: { begin: (meta) => served.beginSnapshot(epoch, meta) },
      },
      writes(state.lastIndex),
    );
  }

  /** Writes to one side, unnoticed by its pair. */
  override write(side: Side, writes: Writes, mode?: 'create' | 'read-write'): Promise<void> {
    const sides = this.#running === null ? [] : Object.values(this.served.mirror.sides);
    const open = sides.find((one) => one?.uris.log === this[side].log);
    return open
      ? this.apply(open, writes(open.state().lastIndex))
      : super.write(side, writes, mode);
  }
}
