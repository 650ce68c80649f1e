/** A machine with its disks, the real storage host, and the real agent's activities. */
import type { AgentContext } from '../../../activities/agent-context.ts';
import * as agent from '../../../activities/create-activities.ts';
import { messageOf } from '../../../core/errors.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../../core/ids.ts';
import { quiet, type Log } from '../../../core/log.ts';
import { AdminClient } from '../../../host/protocol/admin-client.ts';
import { StorageHost } from '../../../host/storage-host.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { hostConfigSchema, type HostConfig } from '../../../schemas/host-config.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { shells, type Shell } from '../boundaries/hooks.ts';
import { programs, type Program } from '../boundaries/host-children.ts';
import { hostProcesses } from '../boundaries/host-process.ts';
import { Disks, families } from '../machine/disks.ts';
import { host, type MachineObserver } from '../machine/machine.ts';
import { ProcessFiles } from '../machine/process-files.ts';
import { directories } from '../replica/model.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { HostFiles } from './host-files.ts';

for (const name of ['digest-process.js', 'reopen-process.js']) {
  programs.set(name, (await import(`../../../host/disk-checks/${name}`)) as Program);
}

export interface LiveObserver extends Pick<MachineObserver, 'beforeTask' | 'afterTask' | 'watch'> {
  readonly probe: Shell;
}

export const replica = { cluster: 'kv', member: 'n1' } as const;
export const clientSocket = '/simulated/host.sock';
const adminSocket = '/simulated/host-admin.sock';

const place = { stateDir: '/state', roots: ['/old', '/new'] };
const hooks = { probe: { exec: ['hook'] } };
const config = agentConfigSchema.parse({ ...place, host, hooks, hostAdminSocket: adminSocket });

interface Agent {
  readonly files: ProcessFiles;
  readonly activities: Record<string, (request: never) => Promise<unknown>>;
  readonly tasks: Set<ActivityTask>;
}

interface Host {
  readonly files: HostFiles;
  readonly children: Set<ProcessFiles>;
  running: StorageHost | null;
}

export class LiveMachine {
  readonly disks: Disks;
  readonly #world: World;
  readonly #agentId: string;
  readonly #observer: LiveObserver;
  readonly #hostConfig: HostConfig;
  #agent: Agent | null = null;
  #host: Host | null = null;

  constructor(server: Server, observer: LiveObserver, settings: Partial<HostConfig>) {
    this.#world = server.world;
    this.#agentId = server.newId();
    this.#observer = observer;
    this.disks = new Disks(server.world);
    const replicas = [{ ...replica, uri: `local://${directories.source}`, create: true }];
    const given = { ...place, socket: clientSocket, replicas, ...settings };
    this.#hostConfig = hostConfigSchema.parse(given);
    server.activities.pollers.set(hostTaskQueue(host), (task) => this.#take(task));
    server.activities.pollers.set(hostControlTaskQueue(host), (task) => this.#take(task));
  }

  /** Null while the host is down. */
  get hostFiles(): HostFiles | null {
    return this.#host?.files ?? null;
  }

  /** As the commands `quorumshift replica …` do. */
  admin<Result>(work: (client: AdminClient) => Promise<Result>): Promise<Result> {
    return AdminClient.use({ socket: adminSocket }, work);
  }

  async startHost(): Promise<void> {
    if (this.#host !== null) return;
    const files = new HostFiles(this.disks, this.#observer.watch);
    const process: Host = { files, children: new Set(), running: null };
    this.#host = process;
    hostProcesses.set(this.#world, {
      families,
      unlinkedPaths: () => files.unlinkedPaths(),
      withChild: (work) => this.#withChild(process, work),
    });
    const log: Log = (line) => {
      if (files.isAlive && !line.includes(': next: ')) this.#world.note('host', brief(line));
    };
    try {
      process.running = await StorageHost.start({ config: this.#hostConfig, files, families, log });
      if (!files.isAlive) void process.running.stop();
    } catch (error) {
      log(`does not start: ${messageOf(error)}`);
      if (files.isAlive) this.killHost();
    }
  }

  /** Its supervisor starts it again. */
  killHost(): void {
    const process = this.#host;
    if (process === null) return;
    this.#host = null;
    for (const files of [process.files, ...process.children]) files.kill();
    // Without its files it changes nothing any more. This ends its timers and its calls.
    void process.running?.stop();
    this.#world.after(this.#world.between(1_000, 30_000), () => this.startHost());
  }

  startAgent(): void {
    if (this.#agent !== null) return;
    const files = new ProcessFiles(this.disks, this.#observer.watch);
    shells.set(files, this.#observer.probe);
    const context: AgentContext = {
      agentId: this.#agentId,
      config,
      families,
      files,
      findHolders: async () => [],
      log: quiet,
      memberAdapter: () => null,
      now: () => new Date(),
    };
    const steps = agent.createHostActivities(context);
    const activities = { ...steps, ...agent.createControlActivities(context) };
    this.#agent = { files, activities, tasks: new Set() };
  }

  killAgent(): void {
    const killed = this.#agent;
    if (killed === null) return;
    this.#agent = null;
    killed.files.kill();
    for (const task of killed.tasks) task.loseContact();
    this.#world.after(this.#world.between(1_000, 90_000), () => this.startAgent());
  }

  losePower(): void {
    this.killAgent();
    this.killHost();
    this.disks.losePower();
  }

  async #withChild(parent: Host, work: (files: FileLayer) => Promise<void>): Promise<void> {
    await this.#world.sleep(this.#world.between(20, 200));
    if (!parent.files.isAlive) throw new Error('the process was killed');
    const files = new ProcessFiles(this.disks, this.#observer.watch);
    parent.children.add(files);
    await work(files).finally(() => files.kill());
  }

  #take(task: ActivityTask): Promise<unknown> | null {
    if (this.#agent === null) return null;
    const { files, activities, tasks } = this.#agent;
    const activity = activities[task.name];
    if (activity === undefined) throw new Error(`the agent has no activity ${task.name}`);
    tasks.add(task);
    const working = this.#observer.beforeTask(task).then(() => task.run(activity));
    const ended = (ending: { result: unknown } | { error: unknown }) => {
      tasks.delete(task);
      if (files.isAlive) this.#observer.afterTask(task, ending);
    };
    working.then(
      (result) => ended({ result }),
      (error: unknown) => ended({ error }),
    );
    return working;
  }
}

/** A line of the host's log, without the remedy at its end. */
function brief(line: string): string {
  return line.replace(/ \([A-Z].*\)$/, '');
}
