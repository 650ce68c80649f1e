/** A storage host in this process, a node that writes through it, and what happens to its disks. */
import { cp, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { credentials } from '@grpc/grpc-js';
import { expect, onTestFinished } from 'vitest';

import { StorageHostClient } from '../../../host/proto/gen/storage_host.ts';
import { StorageHost } from '../../../host/storage-host.ts';
import { hostConfigSchema } from '../../../schemas/host-config.ts';
import { readConfiguration } from '../../../schemas/parsing/configuration-file.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { makeHostPlace, type HostPlace } from './host-process.ts';
import {
  appendMessage,
  beginSnapshot,
  called,
  openReplica,
  readEntries,
  replica,
} from './host-session.ts';
import { Operator } from './hosts-of-a-test.ts';

/** An instance on a disk of its own, whose mount point is `mount`. */
export class Disk {
  readonly uri: string;
  readonly mount: string;
  readonly #scheme: string;

  constructor(scheme: string, mount: string) {
    this.#scheme = scheme;
    this.mount = mount;
    this.uri = `${scheme}://${mount}/n1`;
  }

  async unmount(): Promise<void> {
    await rename(this.mount, `${this.mount}.away`);
    await mkdir(this.mount);
  }

  /** It fails if anything was written below the mount point. */
  mountAgain(): Promise<void> {
    return rename(`${this.mount}.away`, this.mount);
  }

  async wipe(): Promise<void> {
    for (const name of await readdir(this.mount))
      await rm(join(this.mount, name), { recursive: true });
  }

  backUp(): Promise<void> {
    return cp(this.mount, `${this.mount}.backup`, { recursive: true });
  }

  async restore(): Promise<void> {
    await this.wipe();
    await cp(`${this.mount}.backup`, this.mount, { recursive: true });
  }

  /** The file with the newest entries, or a file of the snapshot, which nobody has open. */
  async loseFile(part: 'log' | 'snapshot'): Promise<void> {
    const log = { local: /log_inprogress_\d+$/, rocksdb: /\d+\.log$/ }[this.#scheme] ?? /sqlite$/;
    const wanted = part === 'log' ? log : /\/data$/;
    const name = (await this.files()).findLast((one) => wanted.test(one));
    await rm(join(this.mount, name ?? 'no such file'));
  }

  /** Flips a bit of its payload. For `local` only. */
  async damageFirstEntry(): Promise<void> {
    const segment = (await this.files()).find((name) => /log_(inprogress_)?0+1(_|$)/.test(name));
    const path = join(this.mount, segment ?? 'no such file');
    const bytes = await readFile(path);
    bytes.writeUInt8(bytes.readUInt8(25) ^ 1, 25);
    await writeFile(path, bytes);
  }

  /** Sorted paths of all files. */
  async files(): Promise<string[]> {
    const found: string[] = [];
    for (const name of (await readdir(this.mount, { recursive: true })).toSorted()) {
      if ((await stat(join(this.mount, name))).isFile()) found.push(name);
    }
    return found;
  }

  /** Whether any instance is on it, under whichever name. */
  async hasData(): Promise<boolean> {
    return (await this.files()).some((name) => /(log_meta|CURRENT|sqlite)$/.test(name));
  }
}

export class ServedNode {
  readonly place: HostPlace;
  readonly source: Disk;
  readonly target: Disk;
  readonly operator: Operator;
  #running: { host: StorageHost; client: StorageHostClient } | null = null;
  #epoch = 0n;
  #last = 0n;

  private constructor(place: HostPlace, [source, target]: readonly [string, string]) {
    this.place = place;
    this.source = new Disk(source, `${place.directory}/data/a`);
    this.target = new Disk(target, `${place.directory}/data/b`);
    this.operator = new Operator(place);
  }

  /** kv/n1 has five entries and a snapshot on its source. */
  static async start(schemes: readonly [string, string]): Promise<ServedNode> {
    const place = await makeHostPlace({}, (directory) => ({
      replicas: [{ ...replica('n1'), uri: `${schemes[0]}://${directory}/data/a/n1`, create: true }],
    }));
    const node = new ServedNode(place, schemes);
    await mkdir(node.target.mount, { recursive: true });
    onTestFinished(() => node.#stopHost());
    await node.restartHost();
    await node.append();
    await node.takeSnapshot();
    return node;
  }

  async takeSnapshot(): Promise<void> {
    const { give, call, end } = beginSnapshot(this.client, 'n1', this.#epoch);
    give({ $case: 'end', value: { sequence: 1n, mutation: undefined } });
    call.end();
    expect(await end).toMatch(/^published/);
  }

  get client(): StorageHostClient {
    if (this.#running === null) throw new Error('the host is not running');
    return this.#running.client;
  }

  async #stopHost(): Promise<void> {
    this.#running?.client.close();
    await this.#running?.host.stop();
    this.#running = null;
    this.#epoch = 0n;
  }

  async restartHost(meanwhile: () => Promise<void> = async () => {}): Promise<void> {
    await this.#stopHost();
    await meanwhile();
    const config = await readConfiguration(this.place.config, hostConfigSchema);
    const host = await StorageHost.start({
      config,
      files,
      families: defaultFamilies(),
      log: () => {},
    });
    const client = new StorageHostClient(`unix:${this.place.socket}`, credentials.createInsecure());
    this.#running = { host, client };
  }

  /** The next append opens a new session. */
  restartNode(): void {
    this.#epoch = 0n;
  }

  /** Five more entries. */
  async append(): Promise<void> {
    this.#epoch ||= (await openReplica(this.client, 'n1')).epoch;
    const mutation = appendMessage(this.#last, entriesOf(this.#last + 1n, this.#last + 5n));
    const request = { replica: replica('n1'), epoch: this.#epoch, sequence: 1n, mutation };
    await called<object>((answer) => this.client.writeOne(request, answer));
    this.#last += 5n;
  }

  /** After a restart the primary is this disk, and has everything that was acknowledged. */
  async expectAllOn(disk: Disk): Promise<void> {
    await this.restartHost();
    const status = await this.operator.ask((admin) => admin.show('kv/n1'));
    expect(status).toMatchObject({ refusal: '', lastIndex: this.#last, snapshotIndex: 3n });
    expect(status.primary?.logUri).toContain(disk.uri);
    const range = { first: 1n, last: this.#last };
    expect(await readEntries(this.client, 'n1', range)).toEqual(entriesOf(1n, this.#last));
  }

  get journal(): string {
    return `${this.place.directory}/state/replicas/kv/n1/journal.jsonl`;
  }

  async events(): Promise<unknown[]> {
    return (await readJournal(files, this.journal)).map(({ event }) => event);
  }

  promote(side: 'mirror' | 'primary' = 'mirror'): Promise<string> {
    return this.operator.ask((admin, n1) => admin.promote({ ...n1, side, reason: 'a test' }));
  }
}
