/**
 * Injects the faults of a plan. A disk is exchanged or unmounted only while the machine is off, and
 * loses a file only between two steps, because no program can guard against a change during a step.
 */
import { dirname } from 'node:path';

import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { isPhase, phases } from '../../../core/phases.ts';
import type { Disk, DiskName, Tree } from '../machine/disks.ts';
import type { Machine } from '../machine/machine.ts';
import { pathsOf } from '../machine/raft-node.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { directories, sideOf, type Model } from './model.ts';
import type { Operator } from './operator.ts';
import type { Fault, FaultKind } from './plan.ts';

interface Parts {
  readonly server: Server;
  readonly machine: Machine;
  readonly model: Model;
  readonly operator: Operator;
}

interface Backup {
  readonly tree: Tree;
  /** The backup has the files that identify the disk, and the instance that ran there. */
  readonly isOfOpenCopy: boolean;
}

/** A step makes some twenty to a hundred changes. */
const changesOfStep = 60;

export class Faults {
  readonly #parts: Parts;
  readonly #world: World;
  readonly #waiting: { readonly fault: Fault; skip: number }[];
  /** The backups, by the fault that will restore one of them. */
  readonly #backups = new Map<Fault, Backup[]>();
  /** Faults that strike after this many more changes. */
  #armed: { changes: number; readonly strike: () => unknown }[] = [];
  readonly #hookFaults: FaultKind[] = [];
  /** Snapshots of the whole machine, each with the highest step that had been requested by then. */
  #snapshots: { readonly step: number; readonly reverts: readonly (() => unknown)[] }[] = [];
  #step = 0;
  /** The number of active faults that will end by themselves. */
  #passing = 0;

  constructor(parts: Parts, faults: readonly Fault[]) {
    this.#parts = parts;
    this.#world = parts.server.world;
    this.#waiting = faults.map((fault) => ({ fault, skip: fault.skip }));
  }

  get isCalm(): boolean {
    return this.#passing === 0;
  }

  get awaitsFollower(): boolean {
    return this.#waiting.some(({ fault: { at } }) => isPhase(at) && 'follows' in phases[at]);
  }

  async beforeTask(task: ActivityTask): Promise<void> {
    const phase = task.name === 'checkSoak' ? 'soak' : task.name;
    this.#step = Math.max(this.#step, (task.request as { step?: number } | undefined)?.step ?? 0);
    await this.#backUp();
    for (const planned of this.#waiting.filter(({ fault }) => fault.at === phase)) {
      planned.skip -= 1;
      if (planned.skip >= 0) continue;
      this.#waiting.splice(this.#waiting.indexOf(planned), 1);
      const { kind, disk } = planned.fault;
      this.#world.reached.add(`fault ${kind}`);
      if (!kind.startsWith('operator')) {
        this.#world.note('fault', `before ${phase}: ${kind.replace('disk', `disk /${disk}`)}`);
      }
      await this.#effects[kind](planned.fault, task);
    }
  }

  async beforeChange(): Promise<void> {
    if (this.#armed.length === 0) return;
    const due = this.#armed.filter((armed) => (armed.changes -= 1) < 0);
    this.#armed = this.#armed.filter((armed) => !due.includes(armed));
    for (const { strike } of due) await strike();
  }

  async beforeHook({ timeoutMs }: HookRun): Promise<string | null> {
    const kind = this.#hookFaults.shift();
    if (kind !== 'hook hangs') return kind === undefined ? null : 'exit code 1';
    await this.#world.sleep(timeoutMs);
    return 'timed out';
  }

  readonly #effects: Record<FaultKind, (fault: Fault, task: ActivityTask) => unknown> = {
    'agent is killed': (fault) => this.#arm(fault, () => this.#parts.machine.killAgent()),
    'power is lost': (fault) => this.#arm(fault, () => this.#parts.machine.losePower()),
    'attempt is late': (fault, task) =>
      this.#arm(fault, () => {
        task.loseContact();
        return this.#pass(fault, () => {});
      }),
    'answer is lost': (_, task) => task.loseContact(),
    'workflow is terminated': () => this.#parts.server.terminate(this.#parts.operator.workflowId),
    'workflow is cancelled': () =>
      this.#parts.server.runOf(this.#parts.operator.workflowId)?.cancel(),
    'history is long': () =>
      this.#parts.server.suggestContinueAsNew(this.#parts.operator.workflowId),
    'hook fails': ({ kind, choice }) =>
      this.#hookFaults.push(...Array.from({ length: 1 + (choice % 4) }, () => kind)),
    'hook hangs': ({ kind }) => this.#hookFaults.push(kind),
    'supervisor restarts the node': (fault) =>
      this.#arm(fault, () => this.#parts.machine.supervise()),
    'disk is unmounted for a while': (fault) => this.#unmount(fault),
    'disk is wiped': ({ disk }) => {
      this.#parts.machine.losePower();
      this.#parts.model.struck(disk);
      return this.#parts.machine.disks.replace(disk, new Map());
    },
    'disk is restored': (fault) => this.#restore(fault),
    'disk is restored, and the node runs on its source': (fault) => this.#revive(fault),
    'state directory is restored': (fault) => this.#restore(fault),
    'machine is reverted': (fault) => this.#revert(fault),
    'machine is cloned': (fault) => this.#clone(fault),
    'disk loses a file': (fault) => this.#loseFile(fault),
    'disk is full for a while': (fault) => this.#refuse(fault, 'ENOSPC'),
    'disk is read-only for a while': (fault) => this.#refuse(fault, 'EROFS'),
    'operator does something': () => this.#parts.operator.doAnything(),
    'operator rolls back': () => this.#parts.operator.request('rollback'),
    'operator cancels the rollback': () => this.#parts.operator.request('rollback --cancel'),
  };

  #arm({ choice }: Fault, strike: () => unknown): void {
    this.#armed.push({ changes: choice % changesOfStep, strike });
  }

  /** Ends a fault after up to seventeen minutes. */
  async #pass({ choice }: Fault, end: () => void): Promise<void> {
    this.#passing += 1;
    await this.#world.sleep(choice * 1000);
    this.#passing -= 1;
    end();
  }

  #unmount(fault: Fault): void {
    const { machine } = this.#parts;
    const disk = machine.disks.disk(fault.disk);
    machine.losePower();
    disk.isMounted = false;
    void this.#pass(fault, () => {
      this.#world.note('fault', `disk /${fault.disk} is mounted again`);
      machine.losePower();
      disk.isMounted = true;
    });
  }

  async #clone(fault: Fault): Promise<void> {
    const { machine } = this.#parts;
    await machine.clone(async ({ call, path }, make) => {
      this.#world.violate('the clone takes a step', `${call} ${path}`);
      await make();
    });
    void this.#pass(fault, () => machine.stopClone());
  }

  #refuse(fault: Fault, code: Disk['refuses']): void {
    const disk = this.#parts.machine.disks.disk(fault.choice % 3 === 0 ? 'state' : fault.disk);
    this.#arm(fault, () => {
      disk.refuses = code;
      void this.#pass(fault, () => (disk.refuses = null));
    });
  }

  async #backUp(): Promise<void> {
    const { machine, model } = this.#parts;
    if (
      !model.isReverted &&
      this.#waiting.some(({ fault }) => fault.kind === 'machine is reverted')
    ) {
      this.#snapshots.push({
        step: this.#step,
        reverts: [await machine.snapshot(), model.snapshot()],
      });
    }
    for (const { fault } of this.#waiting) {
      if (!fault.kind.includes('is restored')) continue;
      const tree = await machine.disks.content(restoredDisk(fault));
      const isKnown = [...tree.keys()].some((path) => /-location$|generation\.json$/.test(path));
      const side = sideOf(`/${fault.disk}`);
      const hasLog = ['log', 'nested/log'].some(
        (it) => tree.get(`${directories[side]}/${it}`) === null,
      );
      const isOfOpenCopy = isKnown && hasLog && (await model.isOpen(side));
      this.#backups.set(fault, [...(this.#backups.get(fault) ?? []), { tree, isOfOpenCopy }]);
    }
  }

  /**
   * Reverts only to before a step that the operator saw, as no other revert is detectable (CUT-20).
   */
  async #revert({ choice }: Fault): Promise<void> {
    const shown = this.#parts.operator.status()?.results.at(-1)?.step ?? 0;
    const older = this.#snapshots.filter(({ step }) => step < shown);
    this.#snapshots = [];
    for (const revert of older[choice % older.length]?.reverts ?? []) await revert();
  }

  async #restore(fault: Fault): Promise<void> {
    const { machine, model } = this.#parts;
    const backups = this.#backups.get(fault) ?? [];
    const backup = backups[fault.choice % backups.length];
    if (backup === undefined) return;
    machine.losePower();
    const disk = restoredDisk(fault);
    model.struck(disk);
    const before = await machine.disks.content(disk);
    await machine.disks.replace(disk, backup.tree);
    const side = sideOf(`/${disk}`);
    if (backup.isOfOpenCopy) await model.damaged(side, { before, after: backup.tree });
  }

  /**
   * Restores a source from before its fence, with the node's configuration. Either the whole disk
   * comes back, or only the source's directories, beside those that are parked.
   */
  async #revive(fault: Fault): Promise<void> {
    const { machine, model } = this.#parts;
    const backups = (this.#backups.get(fault) ?? []).filter(({ isOfOpenCopy }) => isOfOpenCopy);
    // The newest is the likeliest.
    const backup = backups.at(fault.choice % 3 === 0 ? fault.choice % backups.length : -1);
    if (backup === undefined || !machine.disks.disk('old').isMounted) return;
    machine.losePower();
    const before = await machine.disks.content('old');
    const isRestored = ([path]: readonly [string, unknown]) =>
      fault.choice % 4 === 0 ||
      pathsOf(directories.source).some((own) => path === own || path.startsWith(`${own}/`));
    const others = [...before].filter((entry) => !isRestored(entry));
    const after = new Map([...others, ...[...backup.tree].filter(isRestored)]);
    model.struck('old');
    await machine.disks.replace('old', after);
    await model.damaged('source', { before, after });
    machine.node.directory = directories.source;
    await machine.supervise();
    for (let writes = this.#world.between(0, 4); writes > 0; writes -= 1) await machine.node.work();
  }

  async #loseFile({ disk, choice }: Fault): Promise<void> {
    const { machine, model } = this.#parts;
    const found = [...(await machine.disks.content(disk))].filter(([, bytes]) => bytes !== null);
    const [path, content] = found[choice % found.length] ?? [];
    if (path === undefined) return;
    this.#world.note('fault', `${path} is gone`);
    model.struck(disk);
    const { files } = machine.disks.disk(disk);
    await files.removeFile(path);
    await files.syncDirectory(dirname(path));
    const side = sideOf(path);
    await model.lostFile(
      side,
      content ?? null,
      machine.node.runsOn?.startsWith(directories[side]) === true,
    );
  }
}

function restoredDisk({ kind, disk }: Fault): DiskName {
  return kind === 'state directory is restored' ? 'state' : disk;
}
