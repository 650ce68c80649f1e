/**
 * Strikes the faults of a plan. A disk loses something only when a step begins: no program can
 * guard against a change between its check and its deletion. The host may be running then.
 */
import { dirname } from 'node:path';

import type { Disk, Tree } from '../machine/disks.ts';
import { ProcessFiles } from '../machine/process-files.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import type { HostedNode } from './hosted-node.ts';
import type { LiveMachine } from './machine.ts';
import type { LiveModel } from './model.ts';
import type { LiveOperator } from './operator.ts';
import type { LiveFault, LiveFaultKind } from './plan.ts';

interface Parts {
  readonly server: Server;
  readonly machine: LiveMachine;
  readonly node: HostedNode;
  readonly model: LiveModel;
  readonly operator: LiveOperator;
}

/** About as many as the agent and the host make in a step. */
const changesOfStep = 120;

export class LiveFaults {
  /** So many of the next probes fail. */
  failingProbes = 0;
  readonly #parts: Parts;
  readonly #world: World;
  /** With the number of moments that each still lets pass. */
  readonly #waiting: Map<LiveFault, number>;
  readonly #backups = { old: new Array<Tree>(), new: new Array<Tree>() };
  /** With the count of changes at which each strikes. */
  readonly #armed = new Map<() => unknown, number>();
  #changes = 0;
  #passing = 0;

  constructor(parts: Parts, faults: readonly LiveFault[]) {
    this.#parts = parts;
    this.#world = parts.server.world;
    this.#waiting = new Map(faults.map((fault) => [fault, fault.skip]));
  }

  /** No fault is in force that will end by itself. */
  get isCalm(): boolean {
    return this.#passing === 0;
  }

  async beforeTask(task: ActivityTask): Promise<void> {
    const phase = task.name === 'checkSoak' ? 'soak' : task.name;
    for (const [fault, skip] of this.#waiting) {
      const { kind, at, disk } = fault;
      if (kind === 'disk is restored') {
        this.#backups[disk].push(await this.#parts.machine.disks.content(disk));
      }
      if (at === phase) this.#waiting.set(fault, skip - 1);
      if (at !== phase || skip > 0) continue;
      this.#waiting.delete(fault);
      this.#world.reached.add(`fault ${kind}`);
      await this.#effects[kind](fault, task);
    }
  }

  async beforeChange(): Promise<void> {
    this.#changes += 1;
    for (const [strike, due] of this.#armed) {
      if (due < this.#changes && this.#armed.delete(strike)) await strike();
    }
  }

  /** Replaces the armed faults by a kill or a power loss at one of the next changes. */
  crashWithin(changes: number): void {
    const kind = this.#world.pick(['host is killed', 'power is lost']);
    const strike = () => (kind === 'power is lost' ? this.#losePower() : this.#killHost());
    this.disarm();
    this.#arm({ kind, disk: '', choice: this.#world.between(0, changes) }, strike);
  }

  disarm(): void {
    this.#armed.clear();
  }

  readonly #effects: Record<LiveFaultKind, (fault: LiveFault, task: ActivityTask) => unknown> = {
    'host is killed': (fault) => this.#arm(fault, () => this.#killHost()),
    'agent is killed': (fault) => this.#arm(fault, () => this.#parts.machine.agent.kill()),
    'power is lost': (fault) => this.#arm(fault, () => this.#losePower()),
    // The attempt times out and is repeated, and what it has begun goes on later.
    'process stalls': (fault, task) =>
      this.#arm(fault, () => {
        task.loseContact();
        this.#parts.model.stalled();
        return this.#pass(fault, () => this.#parts.model.interrupted());
      }),
    'answer is lost': (fault, task) => this.#now(fault, () => task.loseContact()),
    'workflow is terminated': (fault) =>
      this.#now(fault, () => this.#parts.server.terminate(this.#parts.operator.workflowId)),
    'workflow is cancelled': (fault) =>
      this.#now(fault, () => this.#parts.server.runOf(this.#parts.operator.workflowId)?.cancel()),
    'probe fails': (fault) => this.#now(fault, () => (this.failingProbes = 1 + (fault.choice % 4))),
    'node restarts': (fault) => this.#arm(fault, () => void this.#parts.node.restart()),
    'disk is unmounted for a while': (fault) => this.#now(fault, () => this.#unmount(fault)),
    'disk is wiped': (fault) => this.#now(fault, () => this.#replace(fault, new Map())),
    'disk is restored': (fault) => {
      const backups = this.#backups[fault.disk];
      const backup = backups[fault.choice % backups.length] ?? new Map();
      return this.#now(fault, () => this.#replace(fault, backup));
    },
    'disk is restored, and a node writes to the source': (fault) =>
      this.#now(fault, () => this.#writeToSource()),
    'disk loses a file': (fault) => this.#loseFile(fault),
    'disk is full for a while': (fault) => this.#refuse(fault, 'ENOSPC'),
    'disk is read-only for a while': (fault) => this.#refuse(fault, 'EROFS'),
    'operator does something': () => void this.#parts.operator.doAnything(),
    'operator rolls back': () => void this.#parts.operator.request('rollback'),
  };

  #now({ kind, disk }: { kind: string; disk: string }, strike: () => unknown): unknown {
    this.#world.note('fault', kind.replace('disk', `disk /${disk}`));
    return strike();
  }

  #arm(fault: { kind: string; disk: string; choice: number }, strike: () => unknown): void {
    this.#armed.set(() => this.#now(fault, strike), this.#changes + (fault.choice % changesOfStep));
  }

  /** Ends a fault after up to four minutes. */
  async #pass({ choice }: LiveFault, end: () => void): Promise<void> {
    this.#passing += 1;
    await this.#world.sleep(choice * 250);
    this.#passing -= 1;
    this.#world.note('fault', 'has passed');
    end();
  }

  #killHost(): void {
    this.#parts.model.interrupted();
    this.#parts.machine.killHost();
  }

  #losePower(): void {
    this.#parts.model.interrupted();
    this.#parts.node.stop();
    this.#parts.machine.losePower();
  }

  /** The kernel unmounts no disk that is in use, so the machine restarts both times. */
  #unmount(fault: LiveFault): void {
    const disk = this.#parts.machine.disks.disk(fault.disk);
    const mount = (isMounted: boolean) => {
      this.#losePower();
      disk.isMounted = isMounted;
    };
    this.#parts.model.troubled(fault.disk);
    mount(false);
    void this.#pass(fault, () => mount(true));
  }

  async #replace({ disk, choice }: LiveFault, tree: Tree): Promise<void> {
    const { machine, model } = this.#parts;
    const isOff = Math.floor(choice / 100) % 2 === 0;
    this.#world.note('fault', isOff ? 'while the machine is off' : 'while the host runs');
    if (isOff) this.#losePower();
    model.damaged(disk);
    await machine.disks.replace(disk, tree);
  }

  /** While the storage host is down, the source is restored as it is now, and a node runs on it. */
  async #writeToSource(): Promise<void> {
    const { machine, model, node } = this.#parts;
    this.#losePower();
    model.damaged('old');
    const files = new ProcessFiles(machine.disks);
    model.wroteToSource(await node.writeToSource(files));
    files.kill();
  }

  #refuse(fault: LiveFault, code: Disk['refuses']): void {
    const { machine, model } = this.#parts;
    const name = fault.choice % 3 === 0 ? 'state' : fault.disk;
    const disk = machine.disks.disk(name);
    this.#arm({ ...fault, disk: name }, () => {
      if (name === 'state') model.interrupted();
      else model.troubled(name);
      disk.refuses = code;
      void this.#pass(fault, () => (disk.refuses = null));
    });
  }

  async #loseFile({ disk, choice }: LiveFault): Promise<void> {
    const { machine, model } = this.#parts;
    const tree = await machine.disks.content(disk);
    const paths = [...tree.keys()].filter((path) => tree.get(path) !== null);
    const path = paths[choice % paths.length];
    if (path === undefined) return;
    this.#world.note('fault', `${path} is gone`);
    model.damaged(disk);
    await machine.hostFiles?.unlinking(path);
    await machine.disks.disk(disk).files.removeFile(path);
    await machine.disks.disk(disk).files.syncDirectory(dirname(path));
  }
}
