/**
 * The example's cluster with a machine for each node, as Quorumshift sees it: an agent each, one
 * control worker with the store, and a Temporal server of its own, so that names are free.
 */
import { copyFile, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { defaultPayloadConverter } from '@temporalio/common';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { contractVersion, replicaWorkflowId } from '../../../core/ids.ts';
import type { HookName } from '../../../schemas/agent-config.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../../../schemas/cluster-rollout.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import type { ClusterStatus, MemberStage, MigrationStatus } from '../../../workflows/messages.ts';
import { runCli } from '../../cli/run-cli.ts';
import { KvCluster, type NodeStatus } from '../../integrations/go/kv-cluster.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { configure } from '../signing/signing-fleet.ts';
import { changeHook, failingWhere, waitingWhere, type Hook } from '../stand-in-node/agent-hooks.ts';
import { eventually } from '../support/eventually.ts';
import { begin, ProductEnvironment, type Beginnings } from '../support/product-environment.ts';

export type RolloutPolicyInput = Readonly<Record<string, unknown>>;

/** Of a member's journal. */
export interface MemberLine {
  readonly at: string;
  readonly decision?: { readonly by: string; readonly digest?: string };
  readonly info?: Readonly<Record<string, unknown>>;
}

export class ClusterEnvironment extends ProductEnvironment {
  readonly kv: KvCluster;
  readonly client: ClusterClient;
  readonly migrations: MigrationClient;
  readonly #server: TemporalServer;
  #rollouts = 0;

  /**
   * Its agents and its control worker, with the store, run.
   * @param learners members besides that do not vote
   */
  static async start({
    learners = 0,
    ...given
  }: {
    readonly families?: string[];
    readonly learners?: number;
  } = {}): Promise<ClusterEnvironment> {
    const server = await startTestServer();
    let kv: KvCluster | undefined;
    let environment: ClusterEnvironment | undefined;
    try {
      // A machine that stands still for a moment changes no leader.
      kv = await KvCluster.start({ ...given, spares: learners, electionTimeout: '4s' });
      environment = new ClusterEnvironment(await begin('cluster', server), server, kv);
      await environment.#prepare(learners);
      return environment;
    } catch (error) {
      // The caller gets nothing that it could close.
      await (environment?.close() ?? Promise.all([kv?.stop(), server.kill()]));
      throw error;
    }
  }

  async #prepare(learners: number): Promise<void> {
    const { kv, controlDir, controlConfig } = this;
    await writeFile(controlConfig, JSON.stringify({ controlDir }));
    const [first = ''] = kv.nodes;
    await kv.until('the cluster commits', () => kv.write(first, 'first', 'value of first'));
    for (let i = 0; i < learners; i += 1) await kv.addLearner();
    // All have opened: each has its record.
    await this.leader();
    for (const member of this.members) {
      const agent = this.#agentOf(member);
      await configure(agent, { signing: { enforce: false } });
      await changeHook(agent, 'probe', failingWhere(this.#brokenOf(member)));
      await changeHook(agent, 'probe', waitingWhere(this.#heldOf(member)));
    }
    await Promise.all(['control', ...this.members].map((name) => this.run(name)));
  }

  private constructor(beginnings: Beginnings, server: TemporalServer, kv: KvCluster) {
    super(beginnings);
    this.#server = server;
    this.kv = kv;
    const options = { client: this.temporal, identity: 'test' };
    this.client = new ClusterClient(options);
    this.migrations = new MigrationClient(options);
  }

  get controlDir(): string {
    return this.path('control');
  }

  get controlConfig(): string {
    return this.path('control.json');
  }

  get members(): readonly string[] {
    return this.kv.nodes.map((_, i) => `n${i + 1}`);
  }

  /** From where its members are now to a fresh place of each. */
  async rollout(
    policy: RolloutPolicyInput = {},
    rolloutId = this.nextId(),
  ): Promise<ClusterRollout> {
    const families = defaultFamilies();
    const stays = policy['shape'] === 'binary';
    const members = this.members.map(async (member) => ({
      member,
      host: member,
      agentId: null,
      raftId: member,
      source: await this.primaryOf(member),
      target: stays ? null : families.expand(this.target(member, rolloutId)),
    }));
    return clusterRolloutSchema.parse({
      contractVersion,
      rolloutId,
      cluster: 'kv',
      members: await Promise.all(members),
      policy: {
        target: 'rocksdb:///{member}',
        soakSeconds: 0,
        finalize: 'per-cluster',
        replica: { probeEverySeconds: 5, validateEverySeconds: null },
        ...policy,
      },
      requestedBy: 'test',
    });
  }

  /** Inventory and policy as files; the options that name them. */
  async writeFiles({ members, policy, rolloutId }: ClusterRollout): Promise<string[]> {
    const inventory = this.path(`${rolloutId}-inventory.json`);
    const declared = members.map(({ member, host, source }) => [member, { host, source }] as const);
    const clusters = { kv: { members: Object.fromEntries(declared) } };
    await writeFile(inventory, JSON.stringify({ version: 1, clusters }));
    const file = this.path(`${rolloutId}-policy.json`);
    const place = `rocksdb://${this.kv.data}/{member}/${rolloutId}`;
    const target = policy.shape === 'binary' ? undefined : place;
    await writeFile(file, JSON.stringify({ ...policy, target }));
    return ['--inventory', inventory, '--policy', file];
  }

  nextId(): string {
    this.#rollouts += 1;
    return `r${this.#rollouts}`;
  }

  target(member: string, rolloutId: string): string {
    return `rocksdb://${this.kv.directory(member)}/${rolloutId}`;
  }

  /** Where its record says that it is. */
  async primaryOf(member: string): Promise<InstanceUris> {
    const record = await this.storeOf(member).read();
    if (record === null) throw new Error(`${member} has no record`);
    return record.primary.uris;
  }

  storeOf(member: string): RecordStore {
    const stateDir = join(this.kv.directory(member), 'state');
    const replica = { cluster: 'kv', member };
    return new RecordStore({ files: nodeFileLayer, stateDir, replica, now: () => new Date() });
  }

  /** What was done to the member on its machine, and on whose word. */
  async journalOf(member: string): Promise<MemberLine[]> {
    const stateDir = join(this.kv.directory(member), 'state');
    const args = ['journal', `kv/${member}`, '--state-dir', stateDir, '-o', 'jsonl'];
    const { stdout } = await runCli(args);
    return stdout
      .toString('utf8')
      .trim()
      .split('\n')
      .map((line): MemberLine => JSON.parse(line));
  }

  /** Starts `control`, with the store, or a machine's agent, and waits until it is ready. */
  async run(name: string): Promise<void> {
    const config = name === 'control' ? this.controlConfig : this.#agentOf(name);
    const args = [name === 'control' ? name : 'agent', '--config', config];
    await this.launch(name, args);
  }

  /** The control worker alone, without the store. */
  async runWithoutStore(): Promise<void> {
    await this.launch('control', ['control']);
  }

  /** Of the agent of its machine, which is started anew with it. */
  async setHook(member: string, name: HookName, hook: Hook): Promise<Hook> {
    const before = await changeHook(this.#agentOf(member), name, () => hook);
    await this.kill(member);
    await this.run(member);
    return before;
  }

  #agentOf(member: string): string {
    return join(this.kv.directory(member), 'agent.json');
  }

  /** The probe of this migration fails on the way forward. */
  async breakProbe(member: string, migrationId: string): Promise<void> {
    await writeFile(this.#brokenOf(member), migrationId);
  }

  #brokenOf(member: string): string {
    return join(this.kv.directory(member), 'broken');
  }

  /** This migration does not get past its probe. @returns what lets it */
  async holdProbe(member: string, migrationId: string): Promise<() => Promise<void>> {
    await writeFile(this.#heldOf(member), migrationId);
    return () => rm(this.#heldOf(member));
  }

  #heldOf(member: string): string {
    return join(this.kv.directory(member), 'held');
  }

  /** An operator puts another program beside the one that runs. */
  async putNextProgram(member: string): Promise<void> {
    const directory = this.kv.directory(member);
    const made = join(directory, 'program-made');
    await copyFile(join(directory, 'program-before'), made);
    await rename(made, join(directory, 'program-next'));
  }

  /** Whether its process runs that program. */
  async runsNextProgram(member: string): Promise<boolean> {
    const directory = this.kv.directory(member);
    const pid = (await readFile(join(directory, 'node.pid'), 'utf8')).trim();
    const files = [`/proc/${pid}/exe`, join(directory, 'program-next')];
    const [runs, next] = await Promise.all(files.map((file) => stat(file)));
    return runs?.ino === next?.ino;
  }

  override get env(): Readonly<Record<string, string>> {
    return { ...super.env, QUORUMSHIFT_CONTROL_DIR: this.controlDir };
  }

  /** The rollout's status once it is as `holds` says. */
  until(what: string, holds: (status: ClusterStatus) => boolean): Promise<ClusterStatus> {
    return this.statusOnce(() => this.client.status('kv'), what, holds);
  }

  /** Its members that are not the leader, by name; then the leader. */
  async inOrder(): Promise<string[]> {
    const leader = await this.leader();
    return [...this.members.filter((member) => member !== leader), leader];
  }

  async untilMigration(
    member: string,
    look: (status: MigrationStatus) => boolean,
  ): Promise<MigrationStatus> {
    return eventually(`the migration of ${member}`, async () => {
      const { status } = await this.migrations.status({ cluster: 'kv', member });
      return status !== null && look(status) ? status : null;
    });
  }

  /** So many entries, each acknowledged. */
  async write(count: number): Promise<void> {
    for (let i = 0; i < count; i += 1) {
      await this.kv.until('a write', () => this.#writeAnywhere(`w${i}`));
    }
  }

  async #writeAnywhere(key: string): Promise<boolean> {
    const leader = await this.#leaderNow();
    return leader !== null && this.kv.write(leader, key, 'value');
  }

  async #leaderNow(): Promise<string | null> {
    for (const node of this.kv.nodes) {
      const status = await this.kv.status(node, 1_000).catch(() => null);
      if (status?.state === 'Leader') return node;
    }
    return null;
  }

  async signalsTo(member: string): Promise<unknown[]> {
    const handle = this.temporal.workflow.getHandle(replicaWorkflowId({ cluster: 'kv', member }));
    const { events } = await handle.fetchHistory();
    return (events ?? [])
      .flatMap((event) => event.workflowExecutionSignaledEventAttributes?.input?.payloads ?? [])
      .map((payload) => defaultPayloadConverter.fromPayload(payload));
  }

  async outcome(): Promise<string> {
    await this.until('the rollout has ended', ({ outcome }) => outcome !== null);
    return (await this.client.result('kv')).outcome;
  }

  async statusOf(member: string): Promise<NodeStatus> {
    return this.kv.status(this.kv.nodes[this.members.indexOf(member)] ?? '');
  }

  /** Who leads, once one does and all know it. */
  async leader(): Promise<string> {
    let leader = '';
    await this.kv.until('a leader', async () => {
      const all = await Promise.all(this.members.map((member) => this.statusOf(member)));
      leader = this.members[all.findIndex(({ state }) => state === 'Leader')] ?? '';
      return leader !== '' && new Set(all.map(({ term }) => term)).size === 1;
    });
    return leader;
  }

  override async close(): Promise<void> {
    try {
      await super.close();
    } finally {
      await Promise.all([this.kv.stop(), this.#server.kill()]);
    }
  }
}

export function stagesOf({ members }: ClusterStatus): Record<string, MemberStage> {
  return Object.fromEntries(members.map(({ member, stage }) => [member, stage]));
}
