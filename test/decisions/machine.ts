/** A machine with one replica, whose source and target are on the disks `old` and `new`. */
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

import type { AgentContext } from '../../activities/agent-context.ts';
import type { StepRequest } from '../../activities/contract.ts';
import { stepBodies } from '../../activities/step-runner/step-bodies.ts';
import { runStep } from '../../activities/step-runner/step-runner.ts';
import type { StepBody } from '../../activities/step-runner/step.ts';
import { assert } from '../../core/errors.ts';
import { contractVersion } from '../../core/ids.ts';
import { sides, type Side } from '../../core/migration/losses.ts';
import { phases, type PhaseDefinition } from '../../core/phase-table.ts';
import { isStepPhase, type Phase } from '../../core/phases.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { familiesBetween } from '../../storage/binding/fences/in-place.ts';
import { movedUris, ownPaths } from '../../storage/binding/fences/parking.ts';
import { parkedName } from '../../storage/binding/fences/path-fence.ts';
import { copyOn } from '../../storage/binding/migration/copies.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { createLocalFamily } from '../../storage/families/local/family.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer, FileStat } from '../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import {
  applyToInstance,
  emptyModel,
  type ModelMutation,
} from '../../storage/testing/state-model.ts';
import {
  attemptOf,
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
  type Call,
  type WorkflowMemory,
} from '../activities/steps/machine-driver.ts';
import { recordStoreOf } from '../activities/steps/machine-invariants.ts';
import { firstWrites } from '../activities/steps/two-disks.ts';
import { asHashicorpWrite } from '../host/support/hashicorp-writes.ts';
import { writeSecret } from '../storage/families/hashicorp/vault-db-file.ts';

/** The first entries of `local` are in a closed segment, which only a full read checks. */
export const families = new FamilyRegistry([
  createLocalFamily({ maxSegmentBytes: 300 }),
  ...defaultFamilies().families.filter(({ name }) => name !== 'local'),
]);

/** Most calls are these, and a trip through the thread pool costs more than the call itself. */
async function stat(path: string): Promise<FileStat | null> {
  if (!existsSync(`${dirname(path)}/`)) return null;
  const found = lstatSync(path, { bigint: true, throwIfNoEntry: false });
  if (found === undefined) return null;
  return found.isDirectory()
    ? { kind: 'directory', bytes: Number(found.size), device: found.dev, inode: found.ino }
    : nodeFileLayer.stat(path);
}

export interface Setting {
  /** Both are `local` by default. */
  readonly from?: string;
  readonly to?: string;
  readonly isInPlace?: boolean;
  readonly hasVaultDb?: boolean;
  /** The side whose vote is in a store that groups share. */
  readonly sharesVote?: Side;
  readonly mode?: 'live' | 'binary';
  /** By default, finalize deletes the source. */
  readonly policy?: Partial<MigrationInput['policy']>;
}

/** Everything about a machine that is not on its disks. */
export interface World {
  memory: WorkflowMemory;
  migrationId: string;
  attempt: number;
  nowMs: number;
  /** A node has the files open and takes no lock, as braft does: all, or those on this disk. */
  nodeRuns: boolean | string;
  hooks: Record<string, { exec: string[] }>;
  /** What the workflow adds to its requests. */
  request: Partial<StepRequest>;
}

export class Machine {
  readonly root: string;
  readonly setting: Setting;
  readonly source: InstanceUris;
  readonly target: InstanceUris;
  readonly store: RecordStore;
  /** The real disk. An event may replace a call, to make the disk fail or to act meanwhile. */
  readonly files: FileLayer = { ...nodeFileLayer, stat };
  memberAdapter: AgentContext['memberAdapter'] = () => null;
  /** Set once the disks and `world` no longer describe all of it. */
  hasOtherState = false;
  world: World = {
    memory: { view: null, step: 0, ended: false },
    migrationId: 'm1',
    attempt: 1,
    nowMs: 0,
    nodeRuns: false,
    hooks: {},
    request: {},
  };

  constructor(root: string, setting: Setting) {
    const { from = 'local', to = 'local', hasVaultDb, sharesVote } = setting;
    this.root = root;
    this.setting = setting;
    const urisOf = (side: Side, scheme: string): InstanceUris => ({
      ...families.expand(
        `${scheme}://${this.disk(side)}/raft${hasVaultDb ? '?snapshots=external' : ''}`,
      ),
      ...(sharesVote === side && {
        meta: `local-merged://${root}/data/shared/votes`,
        groupId: 'g_0',
      }),
    });
    this.source = urisOf('source', from);
    this.target = urisOf('target', to);
    this.store = recordStoreOf(nodeFileLayer, root);
  }

  /** Gives the source nine entries, a vote in term 2, and a snapshot at index 4. */
  async install(): Promise<void> {
    const { hasVaultDb = false } = this.setting;
    for (const side of sides) mkdirSync(this.disk(side), { recursive: true });
    await this.write('source', () => firstWrites.slice(0, hasVaultDb ? 1 : 2), 'create');
    if (!hasVaultDb) return;
    for (const secret of ['x'.repeat(50_000), 'first'])
      await writeSecret(this.files, this.vaultDb, secret);
  }

  /** Whether other stories may continue from a copy that is made after this beginning. */
  canBeSavedAfter(_beginning: string): boolean {
    return !this.hasOtherState;
  }

  /** Starts what runs on the disks, once they have been saved or restored. */
  async restart(): Promise<void> {}

  disk(side: Side): string {
    const { isInPlace, mode } = this.setting;
    return join(
      this.root,
      'data',
      side === 'source' || isInPlace || mode === 'binary' ? 'old' : 'new',
    );
  }

  /** Outside the directory that is saved. */
  get socket(): string {
    return `${this.root}.sock`;
  }

  get vaultDb(): string {
    return join(this.disk('source'), 'vault.db');
  }

  get record(): BindingRecord | null {
    const { record } = this.store.directory;
    return existsSync(record) ? JSON.parse(readFileSync(record, 'utf8')) : null;
  }

  get input(): MigrationInput {
    const { source, target, setting } = this;
    const usual = migrationInput(this.world.migrationId, { source, target, deleteSource: true });
    return { ...usual, mode: setting.mode ?? null, policy: { ...usual.policy, ...setting.policy } };
  }

  get context(): AgentContext {
    const { root, world, memberAdapter } = this;
    const usual = machineContext(this.files, { root, families });
    const { host, stateDir, roots } = usual.config;
    const replicas = this.setting.hasVaultDb ? { 'c1/m1': { vaultDb: this.vaultDb } } : {};
    const config = {
      host,
      stateDir,
      roots,
      replicas,
      hooks: world.hooks,
      hostAdminSocket: this.socket,
    };
    const node = { pid: 1, command: 'node', what: 'descriptor', path: root } as const;
    return {
      ...usual,
      config: agentConfigSchema.parse(config),
      memberAdapter,
      now: () => new Date(world.nowMs),
      findHolders: async (paths) => {
        const { nodeRuns } = world;
        const isHeld = typeof nodeRuns === 'string' ? paths[0]?.startsWith(nodeRuns) : nodeRuns;
        return isHeld === true ? [node] : [];
      },
    };
  }

  /** The paths at which a node looks for this side. */
  paths(side: Side): string[] {
    return ownPaths(familiesBetween(families, this), this[side]);
  }

  /** Where the directory of such a path is now. In a copy back, the source is the new copy. */
  locate(side: Side, path = this.paths(side)[0] ?? ''): string {
    const migration = this.record?.migration;
    const parked = migration ? parkedName(path, copyOn(migration, side).tag) : path;
    return existsSync(parked) ? parked : path;
  }

  open(side: Side, mode: 'create' | 'read-write' | 'read-only'): Promise<Instance> {
    const now = movedUris(familiesBetween(families, this), this[side], (path) =>
      mode === 'create' ? path : this.locate(side, path),
    );
    return families.open(now, mode, { files: nodeFileLayer });
  }

  async write(
    side: Side,
    writes: (lastIndex: bigint) => readonly ModelMutation[],
    mode: 'create' | 'read-write' = 'read-write',
  ): Promise<void> {
    const instance = await this.open(side, mode);
    await this.apply(instance, writes(instance.state().lastIndex));
    await instance.close();
  }

  async apply(
    instance: Pick<Instance, 'apply'> & { snapshots: Pick<Instance['snapshots'], 'begin'> },
    writes: readonly ModelMutation[],
  ): Promise<void> {
    const isHashicorp = /boltdb|wal/.test(this.setting.from ?? '');
    for (const write of writes)
      await applyToInstance(
        instance as Instance,
        isHashicorp ? asHashicorpWrite(emptyModel, write) : write,
      );
  }

  /** The lease, and a new number for a request of the workflow. */
  nextToken(): { lease: number; step: number } {
    const step = this.world.memory.step + 1;
    this.world.memory = { ...this.world.memory, step };
    return { lease: this.world.memory.view?.lease ?? 0, step };
  }

  async perform(call: Call): Promise<void> {
    const driver = new MachineDriver(
      this.context,
      { name: '', input: this.input, heartbeat: requireTimeToRead },
      this.world.memory,
    );
    await driver.perform(call, this.world.attempt);
    this.world.memory = driver.memory;
  }

  step(phase: Phase): Promise<void> {
    return this.perform({ kind: 'step', phase, ...this.nextToken(), more: this.world.request });
  }

  /** Leaves what an attempt leaves that is killed after its work, just before it records that. */
  async stepWithoutResult(phase: Phase): Promise<void> {
    if (!isStepPhase(phase)) throw new Error(`${phase} is no step`);
    const {
      context,
      world: { migrationId },
    } = this;
    const request = {
      contractVersion,
      agentId: context.agentId,
      replica,
      migrationId,
      ...this.nextToken(),
    };
    const kill = new Error('killed');
    const body: StepBody = (step) => stepBodies[phase](step).then(() => Promise.reject(kill));
    await runStep(context, { phase, request, attempt: attemptOf(1), body }).catch(
      (error: unknown) => {
        if (error !== kill) throw error;
      },
    );
  }

  /** Runs the steps before `phase`. */
  async runTo(phase: Phase): Promise<void> {
    if (this.world.memory.view === null)
      await this.perform({ kind: 'own', claim: 'claim-1', expectedLease: this.record?.lease ?? 0 });
    for (let steps = 0; steps < 40; steps += 1) {
      const next = this.world.memory.view?.phase ?? 'ended';
      if (next === phase || (next === 'soak' && /finalize|soak-validate/.test(phase))) return;
      await this.step(next === 'soak' ? 'finalize' : next);
    }
    throw new Error(`the migration does not reach ${phase}`);
  }

  /** The copies on both disks: `old` is at its path, and `old:m1-source` is parked. */
  copies(): string[] {
    const found = sides.flatMap((side) => {
      const [path = ''] = this.paths(side);
      const entries = existsSync(dirname(path))
        ? readdirSync(dirname(path), { withFileTypes: true })
        : [];
      return entries
        .filter((entry) => entry.isDirectory() && entry.name.startsWith(basename(path)))
        .map(({ name }) =>
          name
            .replace(basename(path), basename(this.disk(side)))
            .replace('.quorumshift-', ':')
            .replace(/-g?[\d_]+$/, ''),
        );
    });
    return [...new Set(found)].toSorted();
  }
}

/** Only bulk work reports progress. Temporal would end it after ten minutes in a short step. */
function requireTimeToRead({ phase }: { readonly phase: Phase }): void {
  const { kind, readsFirst }: PhaseDefinition = phases[phase];
  assert(kind !== 'change' || readsFirst === true, `${phase} has the time to read a whole copy`);
}

/** Every name below a directory, with the identity and last change of each file. */
export function treeOf(directory: string): string[] {
  return readdirSync(directory)
    .toSorted()
    .flatMap((name) => {
      const path = join(directory, name);
      const found = lstatSync(path, { bigint: true });
      return found.isDirectory()
        ? [path, ...treeOf(path)]
        : `${path} ${found.ino} ${found.size} ${found.mtimeNs}`;
    });
}
