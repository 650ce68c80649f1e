/** Keeps reading each machine's records, so that one which hangs does not hide the others. */
import { setTimeout as delay } from 'node:timers/promises';

import { messageOf } from '../core/errors.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { MemberRecord } from './contract.ts';
import type { Link } from './link.ts';
import type { Machines } from './machines.ts';

/** Each reading makes a few requests to the server, which its audit log may record. */
const readEveryMs = 2_000;

/** After this long, the command says what it waits for. */
export const longWaitMs = 30_000;

export interface Servers {
  readonly records: readonly MemberRecord[];
  /** The members whose records are old, because the last reading of their machine has failed. */
  readonly unreachable: readonly string[];
  /** The reasons of those failures. */
  readonly problems: readonly string[];
}

export class ServerWatch {
  readonly #machines: Machines;
  readonly #rollout: ClusterRollout;
  readonly #records = new Map<string, readonly MemberRecord[]>();
  readonly #problems = new Map<string, string>();

  constructor(machines: Machines, rollout: ClusterRollout) {
    this.#machines = machines;
    this.#rollout = rollout;
  }

  get latest(): Servers {
    const records = [...this.#records.values()]
      .flat()
      .toSorted((a, b) => (a.member < b.member ? -1 : 1));
    const lost = this.#rollout.members.filter(({ host }) => this.#problems.has(host));
    return {
      records,
      unreachable: lost.map(({ member }) => member),
      problems: [...this.#problems.values()],
    };
  }

  async refresh(): Promise<Servers> {
    await this.#machines.each((link, host) => this.#read(link, host));
    return this.latest;
  }

  async keepReading(signal: AbortSignal): Promise<void> {
    await this.#machines.each(async (link, host) => {
      while (await delay(readEveryMs, true, { signal }).catch(() => false))
        await this.#read(link, host);
    });
  }

  async #read(link: Link, host: string): Promise<void> {
    try {
      this.#records.set(host, await link.call('records', this.#rollout));
      this.#problems.delete(host);
    } catch (error) {
      this.#problems.set(host, messageOf(error));
    }
  }
}
