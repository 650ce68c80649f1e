/** A member whose state a storage host keeps, so that no migration has a reason to stop it. */
import { HostedNode } from '../live/hosted-node.ts';
import { LiveMachine, type LiveObserver } from '../live/machine.ts';
import { LiveModel } from '../live/model.ts';
import { families } from '../machine/disks.ts';
import { cluster, Member, type Surroundings } from './member.ts';

export class LiveMember extends Member {
  readonly agent: Member['agent'];
  readonly uris: Member['uris'];
  readonly #machine: LiveMachine;
  readonly #node: HostedNode;

  constructor(member: string, surroundings: Surroundings) {
    super(member, surroundings);
    const site = {
      host: this.host,
      replica: { cluster, member },
      directories: { source: `/old/${member}`, target: `/new/${member}` },
      socket: `/simulated/${member}.sock`,
      adapter: () => surroundings.group().adapter(this),
    };
    const observer: LiveObserver = {
      ...surroundings.observerOf(this),
      probe: (run) => this.probe(run),
    };
    this.#machine = new LiveMachine(surroundings.server, observer, { site, settings: {} });
    this.#node = new HostedNode(this.world, new LiveModel(this.world, this.#machine.disks), site);
    this.agent = this.#machine.agent;
    this.uris = {
      source: families.expand(`local://${site.directories.source}`),
      target: families.expand(`local://${site.directories.target}`),
    };
  }

  get hasProcess(): boolean {
    return this.#node.isRunning;
  }

  async install(): Promise<void> {
    await this.#machine.disks.format();
    await this.#machine.startHost();
    for (let writes = 4; writes > 0; writes -= 1) await this.#node.work();
    this.agent.start();
  }

  async start(): Promise<void> {
    if (!this.hasProcess) await this.#node.work();
  }

  kill(): void {
    this.#node.stop();
  }

  write(): Promise<void> {
    return this.#node.work();
  }
}
