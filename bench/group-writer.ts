/** Writes to one group of examples/braft about once a second, and reads the writes back. */
import { setTimeout as delay } from 'node:timers/promises';

import { isSameRaftId } from '../core/raft/raft-id.ts';
import type { BraftCluster } from '../test/integrations/braft/braft-cluster.ts';

interface Answer {
  readonly done?: boolean;
  readonly leader?: string;
  readonly value?: string;
}

const pauseMs = 1_000;

export class GroupWriter {
  /** For each acknowledged write, whose key is its index: the time that it took, with retries. */
  readonly latenciesMs: number[] = [];
  readonly #cluster: BraftCluster;
  readonly #group: string;
  readonly #running: Promise<void>;
  #isStopping = false;

  constructor(cluster: BraftCluster, group: string) {
    this.#cluster = cluster;
    this.#group = group;
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  /** @throws Error if a node still lacks an acknowledged write after a minute */
  async readBack(): Promise<void> {
    if (this.latenciesMs.length === 0) throw new Error(`${this.#group} acknowledged no write`);
    for (const name of this.#cluster.names) {
      for (const index of this.latenciesMs.keys()) {
        await this.#cluster.until(`${this.#group}/${name} has write ${index}`, async () => {
          const { value } = await this.#call(name, 'Get', { key: String(index) });
          return value === this.#valueOf(index);
        });
      }
    }
  }

  async #run(): Promise<void> {
    const { names } = this.#cluster;
    await delay(Math.random() * pauseMs);
    for (let at = 0, beganMs = performance.now(); !this.#isStopping;) {
      const index = this.latenciesMs.length;
      const write = { key: String(index), value: this.#valueOf(index) };
      const { done, leader = '' } = await this.#call(names[at] ?? '', 'Put', write).catch(
        (): Answer => ({}),
      );
      if (done === true) {
        this.latenciesMs.push(performance.now() - beganMs);
        await delay(pauseMs);
        beganMs = performance.now();
      } else {
        const named = names.findIndex((name) => isSameRaftId(this.#cluster.peer(name), leader));
        at = named < 0 ? (at + 1) % names.length : named;
        await delay(20);
      }
    }
  }

  #valueOf(index: number): string {
    return `${this.#group} ${index}`.padEnd(128, '.');
  }

  async #call(name: string, method: 'Put' | 'Get', request: object): Promise<Answer> {
    const [ip, port] = this.#cluster.peer(name).split(':');
    const response = await fetch(`http://${ip}:${port}/KeyValues/${method}`, {
      method: 'POST',
      body: JSON.stringify({ group: this.#group, ...request }),
      signal: AbortSignal.timeout(10_000),
    });
    return (await response.json()) as Answer;
  }
}
