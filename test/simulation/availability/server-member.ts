/** A server that opens its Raft directory itself, with hooks like those that `init` writes. */
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import type { FileHolder } from '../../../storage/binding/fences/open-files.ts';
import { adoptStorage } from '../../../storage/binding/migration/adoption.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { AgentProcess } from '../machine/agent-process.ts';
import { Disks } from '../machine/disks.ts';
import { ProcessFiles } from '../machine/process-files.ts';
import { Member, type Surroundings } from './member.ts';
import {
  RaftDirectory,
  raftFamilies,
  raftPath,
  urisOf,
  vaultDbPath,
  type Backend,
} from './raft-directory.ts';
import { SimulatedSite } from './site.ts';

const hook = { exec: ['hook'] };
const hooks = { stop: hook, repoint: hook, replace: hook, start: hook, probe: hook };

export class ServerMember extends Member {
  readonly agent: AgentProcess;
  readonly uris: Member['uris'];
  readonly directory: RaftDirectory;
  readonly site: SimulatedSite;
  /** What its configuration names. */
  backend: Backend = 'boltdb';
  /** A hook has given it the new storage or program, and that can still be undone. */
  isOnTarget = false;
  /** It exits at each start, until it is rolled back. */
  crashesOnTarget = false;
  /** Until then, the hooks fail that would move it from its source to its target. */
  refusesTargetUntilMs = 0;
  /** Until then, it exits at each start, on either copy. */
  lacksSealUntilMs = 0;
  /** An operator has stopped it, and works on its files. */
  isInRepair = false;
  /** Its target has lost its entries, and it has not run since. */
  isDamaged = false;
  /** An operator has given up its newest writes, so the leader sends them again. */
  mayBeBehind = false;
  #revertDisks: () => Promise<void> = async () => {};
  readonly #disks: Disks;
  #process: ProcessFiles | null = null;
  #acknowledged = 3n;
  #lastHook: Promise<unknown> = Promise.resolve();

  constructor(member: string, surroundings: Surroundings) {
    super(member, surroundings);
    const disks = (this.#disks = new Disks(this.world));
    const target = urisOf(surroundings.plan.change === 'to wal' ? 'wal' : 'boltdb');
    this.uris = { source: urisOf('boltdb'), target };
    this.directory = new RaftDirectory(disks);
    this.site = new SimulatedSite(this.world, this, surroundings.plan.site ?? []);
    // Their policy allows it. A rollout gets the override once it has been refused.
    this.site.isDependentAllowed = surroundings.plan.by === 'single migrations';
    this.agent = new AgentProcess(surroundings.server, {
      disks,
      observer: surroundings.observerOf(this),
      shell: (run) => this.#queueHook(run),
      context: {
        config: agentConfigSchema.parse({
          host: this.host,
          stateDir: '/state',
          roots: ['/old'],
          hooks,
          replicas: this.#hasVaultDb ? { [this.name]: { vaultDb: vaultDbPath } } : {},
        }),
        families: raftFamilies,
        findHolders: async (paths) => this.#holders(paths),
        memberAdapter: () => surroundings.group().adapter(this),
        sites: this.site,
      },
    });
  }

  get #hasVaultDb(): boolean {
    const { program, change } = this.surroundings.plan;
    return program === 'vault' && change === 'compaction';
  }

  get hasProcess(): boolean {
    return this.#process !== null;
  }

  async install(): Promise<void> {
    await this.#disks.format();
    await this.refill();
    this.#revertDisks = await this.#disks.snapshot();
    await this.start();
    this.isSealed = false;
    this.downUntilMs = 0;
    this.agent.start();
  }

  /** Reverts its machine to a snapshot from before any migration. Its processes have ended. */
  async revertMachine(): Promise<void> {
    await this.#revertDisks();
    Object.assign(this, {
      backend: 'boltdb',
      isOnTarget: false,
      crashesOnTarget: false,
      mayBeBehind: true,
    });
    if (this.#hasVaultDb) await this.directory.apply(this.#acknowledged);
    await this.start();
  }

  /** What the leader sends to a server that has nothing. */
  async refill(): Promise<void> {
    await this.directory.create();
    await this.directory.appendUpTo('boltdb', this.#acknowledged);
    if (!this.#hasVaultDb) return;
    await this.directory.remove(vaultDbPath);
    await this.directory.apply(this.#acknowledged);
  }

  async start(): Promise<void> {
    if (this.hasProcess || this.crashesOnTarget || this.world.nowMs < this.lacksSealUntilMs) return;
    const applied = this.#hasVaultDb ? await this.directory.applied() : this.#acknowledged;
    this.#process = applied === null ? null : await this.directory.lock(this.backend);
    if (this.#process === null) return this.world.note('node', `${this.member} cannot start`);
    this.isStopped = false;
    this.isSealed = this.surroundings.plan.program === 'vault';
    this.#rejoin();
    await this.directory.remove(`${raftPath}/peers.json`);
    if (this.mayBeBehind) await this.directory.appendUpTo(this.backend, this.#acknowledged);
    this.mayBeBehind = this.isDamaged = false;
    const found = await this.directory.appendUpTo(this.backend, 0n);
    if (found >= this.#acknowledged && (applied ?? 0n) >= this.#acknowledged) return;
    this.world.violate(
      'a server starts without its writes',
      `${this.member} has ${found}, and has applied ${applied}, of ${this.#acknowledged}`,
    );
  }

  /** As a command on its machine opens it. */
  openStore(): RecordStore {
    const site = { files: new ProcessFiles(this.#disks), stateDir: '/state' };
    const replica = { cluster: this.cluster, member: this.member };
    return new RecordStore({ ...site, replica, now: () => new Date() });
  }

  /** `quorumshift adopt` on its machine. */
  async adopt(): Promise<void> {
    const store = this.openStore();
    await adoptStorage(store, {
      files: store.files,
      stateDir: '/state',
      families: raftFamilies,
      findHolders: async () => [],
      by: 'operator',
      reason: 'repaired',
    });
    this.isOnTarget = false;
  }

  unseal(): void {
    this.isSealed = false;
    this.#rejoin();
  }

  kill(): void {
    this.#process?.kill();
    this.#process = null;
    this.isSealed = false;
  }

  async write(): Promise<void> {
    if (await this.directory.isFenced()) return;
    if (this.#hasVaultDb && (await this.directory.applied()) === null) return;
    await this.directory.appendUpTo(this.backend, this.#acknowledged + 1n);
    if (this.#hasVaultDb) await this.directory.apply(this.#acknowledged + 1n);
    this.#acknowledged += 1n;
  }

  #rejoin(): void {
    this.downUntilMs = this.world.nowMs + this.world.pick([0, 1_000, 8_000]);
  }

  /** A hook outlives its agent, and the next one waits for it (OPS-7). */
  #queueHook(run: HookRun): Promise<string | null> {
    const ended = this.#lastHook.then(async () => {
      await this.world.sleep(this.world.between(10, 1_500));
      return run.hook === 'probe' ? this.probe(run) : this.#carryOut(run);
    });
    this.#lastHook = ended;
    return ended;
  }

  /** Like systemd, it reports a start as done even if the process then exits. */
  async #carryOut(run: HookRun): Promise<string | null> {
    const { hook: name, env } = run;
    this.surroundings.beforeHook(this, run);
    this.site.beforeHook(run);
    const isForward = env['QUORUMSHIFT_DIRECTION'] === 'forward';
    const configures = name === 'repoint' || name === 'replace';
    const isRefused = isForward && !this.isOnTarget && this.world.nowMs < this.refusesTargetUntilMs;
    if (configures && isRefused) return 'exit code 1';
    if (name === 'stop' && !this.isStopped) this.stoppedMs = this.world.nowMs;
    if (name === 'stop' || name === 'start') this.isStopped = name === 'stop';
    if (name === 'stop') this.kill();
    if (name === 'start') await this.start();
    if (name === 'repoint') this.backend = env['QUORUMSHIFT_FAMILY'] as Backend;
    if (configures) {
      this.isOnTarget = isForward;
      this.crashesOnTarget &&= this.isOnTarget;
    }
    return null;
  }

  #holders(paths: readonly string[]): FileHolder[] {
    const held = paths.filter((path) => this.hasProcess && path.startsWith(raftPath));
    return held.map((path) => ({ pid: 1, command: 'server', what: 'descriptor', path }));
  }
}
