/**
 * The example's cluster in an {@link UpgradedSite}. Its nodes, storage hosts and agents begin as
 * those of the earlier release, and a client writes to it all the time.
 */
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { expect } from 'vitest';

import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { program } from '../../cli/run-cli.ts';
import { KvCluster } from '../../integrations/go/kv-cluster.ts';
import { hasAll, KvWriter } from '../../integrations/go/kv-writer.ts';
import { configure, signedCli } from '../signing/signing-fleet.ts';
import { ReadyProcesses } from '../support/ready-processes.ts';
import type { UpgradedSite } from './upgraded-site.ts';

const members = ['n1', 'n2', 'n3'];

export class WritingCluster {
  readonly #site: UpgradedSite;
  readonly #kv: KvCluster;
  readonly #agents = new ReadyProcesses();
  #writer: KvWriter | undefined;

  /** Starts the example in a checkout of symbolic links, so its storage hosts can be upgraded. */
  static async start(site: UpgradedSite): Promise<WritingCluster> {
    const [checkout, release] = [site.fleet.path('checkout'), join(site.earlier, '../..')];
    for (const directory of [checkout, join(release, '.cache')])
      await mkdir(directory, { recursive: true });
    for (const name of ['bin', 'dist', 'examples', '.cache'])
      await symlink(join(release, name), join(checkout, name));
    const families = members.map(() => 'local');
    // With this timeout, a short stall of the machine causes no election.
    const kv = await KvCluster.start({ checkout, families, electionTimeout: '4s' });
    return new WritingCluster(site, kv);
  }

  private constructor(site: UpgradedSite, kv: KvCluster) {
    this.#site = site;
    this.#kv = kv;
  }

  /** Starts the agents and the client. */
  async run(): Promise<void> {
    const { fleet } = this.#site;
    const [first = ''] = this.#kv.nodes;
    await this.#kv.until('the cluster commits', () => this.#kv.write(first, 'first', 'value'));
    for (const member of this.#site.has('0.5.0') ? members : []) {
      const keyDir = fleet.path(`${member}-keys`);
      await signedCli(fleet, 'key', 'enroll', member, '--out', keyDir);
      await configure(this.#configOf(member), { signing: { keyDir, enforce: true } });
    }
    await Promise.all(members.map((member) => this.#runAgent(member, this.#site.earlier)));
    this.#writer = new KvWriter(this.#kv, 'upgrade');
  }

  /** The earlier release begins a live rollout that needs an approval and a finalize. */
  async startRollout(): Promise<void> {
    const declared = members.map((member) => {
      const source = `local://${this.#kv.directory(member)}/storage`;
      return [member, { host: member, source }] as const;
    });
    const clusters = { kv: { members: Object.fromEntries(declared) } };
    const policy = {
      target: this.#target('{member}'),
      approval: 'per-cluster',
      finalize: 'manual',
    };
    const given = { inventory: { version: 1, clusters }, policy: { ...policy, soakSeconds: 0 } };
    const options: string[] = [];
    for (const [name, content] of Object.entries(given)) {
      const file = this.#site.fleet.path(`kv-${name}.json`);
      await writeFile(file, JSON.stringify(content));
      options.push(`--${name}`, file);
    }
    await this.#site.before('cluster', 'start', 'kv', ...options, '--id', 'r-kv');
  }

  /** Restarts each machine's storage host and agent with today's release, one at a time. */
  async upgrade(): Promise<void> {
    const bin = this.#site.fleet.path('checkout', 'bin');
    await rm(bin);
    await symlink(resolve('bin'), bin);
    for (const member of members) {
      await this.#agents.kill(member);
      await this.#kv.kill(`${member} host`);
      if (!this.#site.has('0.5.0'))
        await configure(this.#configOf(member), { signing: { enforce: false } });
      await this.#runAgent(member, program);
      await this.expectWrites();
    }
  }

  /** Waits for further acknowledged writes, and checks that every node has all of them. */
  async expectWrites(): Promise<void> {
    const { acknowledged = [] } = this.#writer ?? {};
    const wanted = acknowledged.length + 2 * members.length;
    await this.#kv.until('further writes', async () => acknowledged.length >= wanted);
    await hasAll(this.#kv, [...acknowledged]);
  }

  /** Restarts the nodes, so that each shows what its target holds and not its memory. */
  async expectMoved(): Promise<void> {
    await this.expectWrites();
    await this.#writer?.stop();
    for (const member of members) {
      const stateDir = join(this.#kv.directory(member), 'state');
      const replica = { cluster: 'kv', member };
      const record = await new RecordStore({
        files,
        stateDir,
        replica,
        now: () => new Date(),
      }).read();
      expect(record).toMatchObject({
        primary: { uris: { log: this.#target(member) } },
        migration: null,
      });
    }
    await Promise.all(members.map((member) => this.#kv.kill(`${member} node`)));
    await hasAll(this.#kv, this.#writer?.acknowledged ?? []);
  }

  /** Stops all processes. A second call is harmless. */
  async close(): Promise<void> {
    await Promise.all([this.#writer?.stop(), this.#agents.killAll()]);
    await this.#kv.stop();
  }

  #runAgent(member: string, command: string): Promise<string> {
    const args = ['agent', '--config', this.#configOf(member)];
    return this.#agents.start(member, args, this.#site.fleet.env, command);
  }

  #configOf(member: string): string {
    return join(this.#kv.directory(member), 'agent.json');
  }

  #target(member: string): string {
    return `rocksdb://${this.#kv.directory(member)}/new`;
  }
}
