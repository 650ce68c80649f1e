/** The connections to the machines of one cluster. */
import { fail, hasCode, messageOf, QuorumshiftError } from '../core/errors.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { MemberRecord } from './contract.ts';
import { Link, type LinkOptions } from './link.ts';
import type { Destination } from './root-shell.ts';
import { tellIfLate } from './waits.ts';

/** Takes the error of a machine without which the command continues. */
export type Skip = (host: string, error: QuorumshiftError) => void;

export class Machines {
  /** The connections, by the machine's name in the rollout. */
  readonly links = new Map<string, Link>();
  readonly #opened = new Map<Destination, Link>();
  readonly #told = new Set<unknown>();
  readonly #options: LinkOptions;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** Connects to a machine whose name is not known yet. */
  async openFirst(destination: Destination): Promise<Link> {
    const link = this.#linkTo(destination);
    await this.#openTogether([link]);
    return link;
  }

  /** Opens a machine in memory after {@link openFirst} has failed. @throws `cause` if it cannot */
  async openInMemory(destination: Destination, cause: unknown): Promise<Link> {
    const link = this.#opened.get(destination);
    if (link?.needsMemory !== true) throw cause;
    await link.openInMemory();
    return link;
  }

  /** Forgets the machines that have no installation, so that they are opened again. */
  async closeUninstalled(): Promise<void> {
    for (const [destination, link] of this.#opened) {
      if (link.hasSession && !link.needsMemory) continue;
      await link.close();
      this.#opened.delete(destination);
      for (const [host, named] of this.links) if (named === link) this.links.delete(host);
    }
  }

  /**
   * Uploads nothing before all are found fit.
   * @param skip without it, an unreachable machine is an error
   */
  async openAll(destinations: ReadonlyMap<string, Destination>, skip?: Skip): Promise<void> {
    const fresh: Link[] = [];
    for (const [host, destination] of destinations) {
      if (this.links.has(host)) continue;
      if (this.#opened.has(destination)) {
        const reason = `${host} needs a machine of its own: name it with --ssh ${host}=<destination>`;
        throw fail('usage.invalid', { reason });
      }
      const link = this.#linkTo(destination);
      this.links.set(host, link);
      fresh.push(link);
    }
    await this.#openTogether(fresh, skip);
  }

  each<T>(work: (link: Link, host: string) => Promise<T>): Promise<T[]> {
    return this.#allEnded([...this.links].map(([host, link]) => work(link, host)));
  }

  async records(rollout: ClusterRollout): Promise<MemberRecord[]> {
    const records = await this.each((link) => link.call('records', rollout));
    return records.flat().toSorted((a, b) => (a.member < b.member ? -1 : 1));
  }

  /**
   * Removes the agents. The first machine goes last, because a repeated command learns of the
   * others from its job.
   */
  async uninstall(): Promise<void> {
    const [first, ...others] = this.links.values();
    await this.#allEnded(others.map((link) => link.call('uninstall')));
    await first?.call('uninstall');
  }

  /** Undoes {@link openFirst}, because a named machine may get another destination. */
  async closeUnnamed(kept: Link): Promise<void> {
    for (const [destination, link] of this.#opened) {
      if (link === kept || [...this.links.values()].includes(link)) continue;
      await link.close();
      this.#opened.delete(destination);
    }
  }

  /** @param failure the error that ends the command, which a machine that hangs must not hide */
  async close(failure?: unknown): Promise<void> {
    await tellIfLate(Promise.all([...this.#opened.values()].map((link) => link.close())), () => {
      if (failure !== undefined) this.#tell(failure);
    });
  }

  #linkTo(destination: Destination): Link {
    const link = new Link(destination, this.#options);
    this.#opened.set(destination, link);
    return link;
  }

  /** @throws `migrate.refused` with every obstacle of every machine, before any upload */
  async #openTogether(links: readonly Link[], skip?: Skip): Promise<void> {
    const reached = new Set(links);
    const without =
      (link: Link) =>
      (error: unknown): [] => {
        if (skip === undefined || !hasCode(error, 'migrate.unreachable')) throw error;
        const [host = ''] = [...this.links].find(([, named]) => named === link) ?? [];
        reached.delete(link);
        this.links.delete(host);
        skip(host, error);
        return [];
      };
    const found: { name: string; obstacle: string }[] = [];
    // One at a time, because `ssh` may ask about a host key, and sudo for a password.
    for (const link of links) {
      const obstacles = await tellIfLate(link.inspect(), () => {
        for (const { name, obstacle } of found) this.#tell(`${name}: ${obstacle}`);
      }).catch(without(link));
      found.push(...obstacles.map((obstacle) => ({ name: link.name, obstacle })));
    }
    if (found.length > 0) {
      const machine = [...new Set(found.map(({ name }) => name))].join(', ');
      const lines = found.map(({ name, obstacle }) =>
        found.length > 1 ? `\n  ${name}: ${obstacle}` : obstacle,
      );
      throw fail('migrate.refused', { machine, reason: lines.join('') });
    }
    await this.#allEnded([...reached].map((link) => link.open().catch(without(link))));
  }

  /** Fails only when all have ended, so that nothing is installed after the clean-up. */
  async #allEnded<T>(work: readonly Promise<T>[]): Promise<T[]> {
    const ended = Promise.allSettled(work);
    for (const one of work)
      one.catch((error: unknown) => tellIfLate(ended, () => this.#tell(error)));
    await ended;
    return Promise.all(work);
  }

  #tell(error: unknown): void {
    if (this.#told.has(error)) return;
    this.#told.add(error);
    const { machine, reason } = error instanceof QuorumshiftError ? error.details : {};
    this.#options.say(`error: ${machine && reason ? `${machine}: ${reason}` : messageOf(error)}`);
  }
}
