/** The real agent's activities on a machine's disks, in a process that can be killed. */
import type { AgentContext } from '../../../activities/agent-context.ts';
import * as agent from '../../../activities/create-activities.ts';
import { hostControlTaskQueue, hostTaskQueue } from '../../../core/ids.ts';
import { quiet } from '../../../core/log.ts';
import { shells, type Shell } from '../boundaries/hooks.ts';
import type { ActivityTask } from '../temporal/activity-queues.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import type { Disks } from './disks.ts';
import type { MachineObserver } from './machine.ts';
import { ProcessFiles } from './process-files.ts';

export type AgentObserver = Pick<MachineObserver, 'beforeTask' | 'afterTask' | 'watch'>;

interface Surroundings {
  readonly disks: Disks;
  readonly observer: AgentObserver;
  readonly shell: Shell;
  readonly context: Pick<
    AgentContext,
    'config' | 'families' | 'findHolders' | 'memberAdapter' | 'sites'
  >;
}

interface Running {
  readonly files: ProcessFiles;
  readonly activities: Record<string, (request: never) => Promise<unknown>>;
  readonly tasks: Set<ActivityTask>;
}

export class AgentProcess {
  readonly #world: World;
  readonly #agentId: string;
  readonly #surroundings: Surroundings;
  #running: Running | null = null;

  constructor(server: Server, surroundings: Surroundings) {
    this.#world = server.world;
    this.#agentId = server.newId();
    this.#surroundings = surroundings;
    const { host } = surroundings.context.config;
    server.activities.pollers.set(hostTaskQueue(host), (task) => this.#take(task));
    server.activities.pollers.set(hostControlTaskQueue(host), (task) => this.#take(task));
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  start(): void {
    if (this.#running !== null) return;
    const { disks, observer, shell, context: given } = this.#surroundings;
    const files = new ProcessFiles(disks, observer.watch);
    shells.set(files, shell);
    const context = { ...given, agentId: this.#agentId, files, log: quiet, now: () => new Date() };
    const steps = agent.createHostActivities(context);
    const activities = { ...steps, ...agent.createControlActivities(context) };
    this.#running = { files, activities, tasks: new Set() };
  }

  /** Its supervisor starts it again. */
  kill(forMs?: number): void {
    const killed = this.#running;
    if (killed === null) return;
    this.#running = null;
    killed.files.kill();
    for (const task of killed.tasks) task.loseContact();
    this.#world.after(forMs ?? this.#world.between(1_000, 90_000), () => this.start());
  }

  #take(task: ActivityTask): Promise<unknown> | null {
    if (this.#running === null) return null;
    const { observer } = this.#surroundings;
    const { files, activities, tasks } = this.#running;
    const activity = activities[task.name];
    if (activity === undefined) throw new Error(`the agent has no activity ${task.name}`);
    tasks.add(task);
    const working = observer.beforeTask(task).then(() => task.run(activity));
    const ended = (ending: { result: unknown } | { error: unknown }) => {
      tasks.delete(task);
      if (files.isAlive) observer.afterTask(task, ending);
    };
    working.then(
      (result) => ended({ result }),
      (error: unknown) => ended({ error }),
    );
    return working;
  }
}
