/**
 * A stopped replica that moves from the disk `old` to the disk `new`, both directories of the real
 * file system, with an operator who acts step by step.
 */
import { cp, mkdir, mkdtemp, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import { QuorumshiftError } from '../../../core/errors.ts';
import type { Loss, Side } from '../../../core/migration/losses.ts';
import type { Phase } from '../../../core/phases.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import { ownPaths, parkedUris } from '../../../storage/binding/fences/parking.ts';
import { readJournal, type JournalLine } from '../../../storage/binding/record/journal.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { appendOf, snapshotOf, voteA } from '../../../storage/testing/conformance-env.ts';
import { dumpState, type StateDump } from '../../../storage/testing/state-dump.ts';
import { applyToInstance, type ModelMutation } from '../../../storage/testing/state-model.ts';
import { machineContext, MachineDriver, migrationInput } from './machine-driver.ts';
import { recordStoreOf } from './machine-invariants.ts';

const families = defaultFamilies();

/** Every family is once the source and once the target. */
export const familyPairs = [
  { from: 'local', to: 'rocksdb' },
  { from: 'rocksdb', to: 'sqlite' },
  { from: 'sqlite', to: 'local' },
] as const;

type Disk = 'old' | 'new' | 'third';

interface Setting {
  readonly from: string;
  /** Absent: only the program is replaced. */
  readonly to?: string;
  readonly deleteSource?: boolean;
  /** URIs in place of those of the short form. */
  readonly other?: (data: string) => Partial<Record<Side, Partial<InstanceUris>>>;
}

/** Nine entries of term 2, a vote in that term, and a snapshot at index 4. */
export const firstWrites: readonly ModelMutation[] = [
  { ...appendOf(0n, 9, 2n), meta: { term: 2n, votedFor: voteA } },
  {
    snapshot: {
      ...snapshotOf(4n, 'four'),
      meta: { ...snapshotOf(4n, 'four').meta, lastIncludedTerm: 2n },
    },
  },
];

export const laterWrite: ModelMutation = { ...appendOf(9n, 3, 3n), meta: { term: 3n } };

export class TwoDisks {
  readonly root: string;
  readonly source: InstanceUris;
  readonly target: InstanceUris;
  /** A node has the files open, and takes no lock, as braft does. */
  nodeRuns = false;
  readonly #driver: MachineDriver;

  private constructor(root: string, { from, to, other, deleteSource = false }: Setting) {
    this.root = root;
    const { source, target } = other?.(`${root}/data`) ?? {};
    this.source = { ...families.expand(`${from}://${root}/data/old/a`), ...source };
    this.target =
      to === undefined
        ? this.source
        : { ...families.expand(`${to}://${root}/data/new/b`), ...target };
    const given = migrationInput('m1', { source: this.source, target: this.target, deleteSource });
    const input = to === undefined ? { ...given, mode: 'binary' as const } : given;
    const holder = { pid: 1, command: 'node', what: 'descriptor', path: root } as const;
    const findHolders = async () => (this.nodeRuns ? [holder] : []);
    const context = { ...machineContext(files, { root, families }), findHolders };
    this.#driver = new MachineDriver(context, { name: 'two disks', input });
  }

  static async create(setting: Setting): Promise<TwoDisks> {
    const root = await mkdtemp(join(tmpdir(), 'quorumshift-disks-'));
    onTestFinished(() => rm(root, { recursive: true }));
    const disks = new TwoDisks(root, setting);
    for (const disk of ['old', 'new'] as const) await mkdir(disks.path(disk), { recursive: true });
    await disks.write(disks.source, firstWrites, 'create');
    return disks;
  }

  /** In its soak, with a write on the target if `hasWritten`. */
  static async soaking(setting: Setting & { readonly hasWritten?: boolean }): Promise<TwoDisks> {
    const disks = await TwoDisks.create(setting);
    await disks.runTo('soak');
    if (setting.hasWritten === true) await disks.write(disks.target, [laterWrite]);
    return disks;
  }

  path(disk: Disk): string {
    return join(this.root, 'data', disk);
  }

  parked(side: 'source' | 'target'): InstanceUris {
    return parkedUris(families, this[side], `m1-${side}`);
  }

  /** Until `phase` is next. @throws what a step throws */
  async runTo(phase: Phase): Promise<void> {
    const driver = this.#driver;
    while (driver.memory.view?.phase !== phase) {
      const call = await driver.next();
      if ('step' in call) driver.memory = { ...driver.memory, step: call.step };
      await driver.perform(call);
    }
  }

  /** The error with which the migration waits before its end. */
  async runToWait(): Promise<QuorumshiftError> {
    const thrown: unknown = await this.runTo('ended').catch((error: unknown) => error);
    if (thrown instanceof QuorumshiftError) return thrown;
    throw new Error('the migration did not wait', { cause: thrown });
  }

  async decide(what: 'rollback' | 'forward' | Loss): Promise<void> {
    const { view, step } = this.#driver.memory;
    const token = { lease: view?.lease ?? 0, step: step + 1 };
    const isTurn = what === 'rollback' || what === 'forward';
    await this.#driver.perform(
      isTurn ? { kind: what, ...token } : { kind: 'accept', loss: what, ...token },
    );
  }

  async write(
    uris: InstanceUris,
    mutations: readonly ModelMutation[],
    mode: 'create' | 'read-write' = 'read-write',
  ): Promise<void> {
    const instance = await families.open(uris, mode, { files });
    for (const mutation of mutations) await applyToInstance(instance, mutation);
    await instance.close();
  }

  async stateAt(uris: InstanceUris): Promise<StateDump> {
    const instance = await families.open(uris, 'read-only', { files });
    try {
      return await dumpState(instance);
    } finally {
      await instance.close();
    }
  }

  async record(): Promise<BindingRecord> {
    const record = await recordStoreOf(files, this.root).read();
    if (record === null) throw new Error('the migration has not begun');
    return record;
  }

  journal(): Promise<JournalLine[]> {
    return readJournal(files, recordStoreOf(files, this.root).directory.journal);
  }

  /** Leaves the empty mount point. @returns what mounts the disk again, over whatever is there */
  async unmount(disk: Disk): Promise<() => Promise<void>> {
    const away = join(this.root, `unmounted-${disk}`);
    await rename(this.path(disk), away);
    await mkdir(this.path(disk));
    return async () => {
      await rm(this.path(disk), { recursive: true });
      await rename(away, this.path(disk));
    };
  }

  /** @returns what replaces the disk's content by that of now */
  async backUp(disk: Disk): Promise<() => Promise<void>> {
    const backup = join(this.root, `backup-${disk}`);
    await cp(this.path(disk), backup, { recursive: true });
    return async () => {
      await rm(this.path(disk), { recursive: true });
      await rename(backup, this.path(disk));
    };
  }

  /** Gives the running target another state, and leaves its stamp. */
  async rewriteTarget(mutations: readonly ModelMutation[]): Promise<void> {
    const [first = '', ...others] = ownPaths(families, this.target);
    const [stamp, kept] = [join(first, 'quorumshift-generation.json'), join(this.root, 'stamp')];
    await rename(stamp, kept);
    for (const path of [first, ...others]) await rm(path, { recursive: true });
    await this.write(this.target, mutations, 'create');
    await rename(kept, stamp);
  }

  /** Removes the largest file of the instance's first directory, which holds its entries. */
  async loseOneFile(uris: InstanceUris): Promise<void> {
    const [directory = ''] = ownPaths(families, uris);
    const names = (await readdir(directory)).filter((name) => !/^(LOG|OPTIONS)/.test(name));
    const sizes = await Promise.all(
      names.map(async (it) => (await stat(join(directory, it))).size),
    );
    await rm(join(directory, names[sizes.indexOf(Math.max(...sizes))] ?? ''), { recursive: true });
  }

  /** Leaves what a release without markers and outlines would have left at this phase. */
  async asIfBegunByRelease(): Promise<void> {
    const store = recordStoreOf(files, this.root);
    await rm(join(store.directory.root, 'locations.json'));
    for (const disk of ['old', 'new'] as const) {
      const markers = (await this.names(disk)).filter((name) => name.endsWith('-location'));
      for (const marker of markers) await rm(join(this.path(disk), marker));
    }
    const added = new Set(['sourceState', 'from', 'generation']);
    const text = JSON.stringify(await this.record(), function (this: object, key, value: unknown) {
      return added.has(key) && ('place' in this || 'admitted' in this) ? undefined : value;
    });
    await writeFile(store.directory.record, text);
  }

  /** Every name below the disk's mount point. */
  async names(disk: Disk): Promise<string[]> {
    return (await readdir(this.path(disk), { recursive: true })).toSorted();
  }
}
