/** A machine with its disks, the real storage host, and the real agent's activities. */
import type { MemberAdapter } from '../../../activities/members/adapters/member-adapter.ts';
import { messageOf } from '../../../core/errors.ts';
import type { ReplicaName } from '../../../core/ids.ts';
import type { Log } from '../../../core/log.ts';
import { AdminClient } from '../../../host/protocol/admin-client.ts';
import { StorageHost } from '../../../host/storage-host.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { adminSocketOf, hostConfigSchema, type HostConfig } from '../../../schemas/host-config.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import type { Shell } from '../boundaries/hooks.ts';
import { programs, type Program } from '../boundaries/host-children.ts';
import { noteHostProcess } from '../boundaries/host-process.ts';
import { AgentProcess, type AgentObserver } from '../machine/agent-process.ts';
import { Disks, families } from '../machine/disks.ts';
import { host } from '../machine/machine.ts';
import { ProcessFiles } from '../machine/process-files.ts';
import { directories } from '../replica/model.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { HostFiles } from './host-files.ts';
import type { FamilyPair } from './plan.ts';

for (const name of ['digest-process.js', 'reopen-process.js']) {
  programs.set(name, (await import(`../../../host/disk-checks/${name}`)) as Program);
}

export interface LiveObserver extends AgentObserver {
  readonly probe: Shell;
}

/** What distinguishes the machines of one simulation. */
export interface Site {
  readonly host: string;
  readonly replica: ReplicaName;
  readonly directories: { readonly source: string; readonly target: string };
  readonly socket: string;
  readonly adapter?: () => MemberAdapter;
  /** As in the plan. */
  readonly hashicorp?: FamilyPair | undefined;
}

export function uriOf(site: Site, side: keyof FamilyPair): string {
  return `${site.hashicorp?.[side] ?? 'local'}://${site.directories[side]}`;
}

export const replica = { cluster: 'kv', member: 'n1' } as const;
export const onlySite: Site = { host, replica, directories, socket: '/simulated/host.sock' };

const place = { stateDir: '/state', roots: ['/old', '/new'] };
const hooks = { probe: { exec: ['hook'] } };

interface Host {
  readonly files: HostFiles;
  readonly children: Set<ProcessFiles>;
  running: StorageHost | null;
}

export class LiveMachine {
  readonly disks: Disks;
  readonly agent: AgentProcess;
  readonly #world: World;
  readonly #site: Site;
  readonly #observer: LiveObserver;
  readonly #hostConfig: HostConfig;
  #host: Host | null = null;

  constructor(
    server: Server,
    observer: LiveObserver,
    { site, settings }: { site: Site; settings: Partial<HostConfig> },
  ) {
    this.#world = server.world;
    this.#site = site;
    this.#observer = observer;
    this.disks = new Disks(server.world);
    const replicas = [{ ...site.replica, uri: uriOf(site, 'source'), create: true }];
    const given = { ...place, socket: site.socket, replicas, ...settings };
    this.#hostConfig = hostConfigSchema.parse(given);
    const hostAdminSocket = adminSocketOf(this.#hostConfig);
    const context = {
      config: agentConfigSchema.parse({ ...place, host: site.host, hooks, hostAdminSocket }),
      families,
      findHolders: async () => [],
      memberAdapter: () => site.adapter?.() ?? null,
    };
    this.agent = new AgentProcess(server, {
      disks: this.disks,
      observer,
      shell: observer.probe,
      context,
    });
  }

  /** The storage host's file layer, or null while the storage host is down. */
  get hostFiles(): HostFiles | null {
    return this.#host?.files ?? null;
  }

  /** Runs `work` with a client of the admin socket, as the commands `quorumshift replica …` do. */
  admin<Result>(work: (client: AdminClient) => Promise<Result>): Promise<Result> {
    return AdminClient.use({ socket: adminSocketOf(this.#hostConfig) }, work);
  }

  async startHost(): Promise<void> {
    if (this.#host !== null) return;
    const files = new HostFiles(this.disks, this.#observer.watch);
    const process: Host = { files, children: new Set(), running: null };
    this.#host = process;
    noteHostProcess(this.#site.host, {
      directories: Object.values(this.#site.directories),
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

  /** Kills the storage host and its children. Its supervisor starts it again after a delay. */
  killHost(): void {
    const process = this.#host;
    if (process === null) return;
    this.#host = null;
    for (const files of [process.files, ...process.children]) files.kill();
    // Without its files it changes nothing any more. This ends its timers and its calls.
    void process.running?.stop();
    this.#world.after(this.#world.between(1_000, 30_000), () => this.startHost());
  }

  losePower(): void {
    this.agent.kill();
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
}

/** A line of the host's log, without the remedy at its end. */
function brief(line: string): string {
  return line.replace(/ \([A-Z].*\)$/, '');
}
