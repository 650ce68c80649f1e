/** A Raft process that opens its storage itself, and gives it to the host when it is asked. */
import { open } from 'node:fs/promises';
import { join } from 'node:path';

import type { ClientReadableStream } from '@grpc/grpc-js';

import type { ReplicaName } from '../../../core/ids.ts';
import type {
  KeepResponse,
  OpenResponse,
  StorageHostClient,
  StorageUris,
} from '../../../host/proto/gen/storage_host.ts';
import { readHolder } from '../../../storage/binding/record/holder-file.ts';
import { replicaDirectory } from '../../../storage/binding/record/replica-directory.ts';
import type { Instance } from '../../../storage/contracts.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import type { PathLock } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance, type ModelSnapshot } from '../../../storage/testing/state-model.ts';
import type { HostPlace } from './host-process.ts';
import { called, replica } from './host-session.ts';

export const families = defaultFamilies();

interface OwnStorage {
  readonly client: StorageHostClient;
  readonly replica: ReplicaName;
  /** The host's state directory. */
  readonly stateDir: string;
  /** Where its storage is, or is made. */
  readonly uri: string;
}

export class OwnStorageProcess {
  readonly #storage: OwnStorage;
  #events: ClientReadableStream<KeepResponse> | null = null;
  #instance: Instance | null = null;
  #lock: PathLock | null = null;
  #asked: () => void = () => {};
  #request: Promise<void> = Promise.resolve();

  constructor(storage: OwnStorage) {
    this.#storage = storage;
  }

  /** kv/n1 of a host that lets replicas lie below `data`. */
  static in({ directory }: HostPlace, client: StorageHostClient, data = 'n1'): OwnStorageProcess {
    const [stateDir, uri] = [`${directory}/state`, `local://${directory}/data/${data}`];
    return new OwnStorageProcess({ client, replica: replica('n1'), stateDir, uri });
  }

  /** Begins, and opens the storage if it has it. @returns why the host keeps it; else null */
  async start({ wholeTree = false } = {}): Promise<string | null> {
    const { client, replica: name, uri } = this.#storage;
    const registration = { replica: name, uri, uris: undefined, create: true, client: 'test' };
    this.#request = new Promise((resolve) => (this.#asked = resolve));
    const events = client.keep({ registration, schemes: ['local'], wholeTree });
    this.#events = events;
    const { event, directory } = await new Promise<KeepResponse>((resolve, reject) => {
      events.on('error', reject);
      events.on('data', (answer: KeepResponse) => {
        if (answer.event?.$case === 'give') this.#asked();
        else resolve(answer);
      });
    });
    if (event?.$case === 'served') return event.value;
    if (event?.$case === 'open') await this.open(event.value, directory);
    return null;
  }

  /** Begins while no host is there. @returns who has the replica: if it has it, it is open */
  async startAlone(): Promise<'host' | 'process'> {
    const { stateDir, replica: name } = this.#storage;
    const holder = await readHolder(files, replicaDirectory(stateDir, name).holder);
    if (holder?.by !== 'process') return 'host';
    await this.open({ groupId: '', ...holder.uris }, replicaDirectory(stateDir, name).root);
    return 'process';
  }

  /** Takes the locks that a host takes, then opens the storage, or makes it. */
  async open({ log, meta, snapshot }: StorageUris, directory: string): Promise<void> {
    await (await open(join(directory, 'lock'), 'a')).close();
    const lock = await files.lock(join(directory, 'lock'), 'exclusive');
    if ('holder' in lock) throw new Error(`the replica is locked by ${lock.holder}`);
    this.#lock = lock;
    const uris = { log, meta, snapshot };
    const isThere = (await families.familyOf(uris).occupied(uris, { files })) !== null;
    this.#instance = await families.open(uris, isThere ? 'read-write' : 'create', { files });
  }

  /** Resolves when the host asks for the replica. */
  nextAsked(): Promise<void> {
    return this.#request;
  }

  get lastIndex(): bigint | null {
    return this.#instance?.state().lastIndex ?? null;
  }

  async append(last: bigint): Promise<void> {
    const after = this.lastIndex ?? 0n;
    const entries = { after, batches: [batchOf(entriesOf(after + 1n, last))] };
    await this.#instance?.apply({ meta: { term: 1n }, entries });
  }

  async saveSnapshot(snapshot: ModelSnapshot): Promise<void> {
    if (this.#instance !== null) await applyToInstance(this.#instance, { snapshot });
  }

  async close(): Promise<void> {
    await this.#instance?.close();
    await this.#lock?.release();
    this.#instance = null;
    this.#lock = null;
  }

  take(): Promise<OpenResponse> {
    const { client, replica: name } = this.#storage;
    const request = { replica: name, client: 'test', protocolMajor: 1, opener: 'p' };
    return called((answer) => client.take({ ...request, resumes: 0n }, answer));
  }

  /** Ends as a process does that is killed. */
  async end(): Promise<void> {
    this.#events?.on('error', () => {});
    this.#events?.cancel();
    await this.close();
  }
}
