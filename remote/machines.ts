/** The connections to the machines of one cluster. */
import type { Log } from '../core/log.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { MemberRecord } from './contract.ts';
import { Link } from './link.ts';
import { fail } from '../core/errors.ts';
import type { Destination } from './root-shell.ts';
import type { Upload } from './upload.ts';

export class Machines {
  /** By the machine's name in the rollout. */
  readonly links = new Map<string, Link>();
  readonly #opened = new Map<Destination, Link>();
  readonly #upload: Upload;
  readonly #say: Log;

  constructor(upload: Upload, say: Log) {
    this.#upload = upload;
    this.#say = say;
  }

  /** Connects to a machine whose name is not known yet. */
  async openFirst(destination: Destination): Promise<Link> {
    const link = await this.#inspected(destination);
    await link.open(this.#say);
    return link;
  }

  /** Uploads nothing before all are found fit. */
  async openAll(destinations: ReadonlyMap<string, Destination>): Promise<void> {
    const fresh: Link[] = [];
    // One at a time, because `ssh` may ask about a host key.
    for (const [host, destination] of destinations) {
      if (this.links.has(host)) continue;
      if (this.#opened.has(destination)) {
        const reason = `${host} needs a machine of its own: name it with --ssh ${host}=<destination>`;
        throw fail('usage.invalid', { reason });
      }
      const link = await this.#inspected(destination);
      this.links.set(host, link);
      fresh.push(link);
    }
    await allEnded(fresh.map((link) => link.open(this.#say)));
  }

  each<T>(work: (link: Link, host: string) => Promise<T>): Promise<T[]> {
    return allEnded([...this.links].map(([host, link]) => work(link, host)));
  }

  async records(rollout: ClusterRollout): Promise<MemberRecord[]> {
    const records = await this.each((link) => link.call('records', rollout));
    return records.flat().toSorted((a, b) => (a.member < b.member ? -1 : 1));
  }

  /** The first machine goes last, because a repeated command learns of the others from its job. */
  async uninstall(): Promise<void> {
    const [first, ...others] = this.links.values();
    await allEnded(others.map((link) => link.call('uninstall')));
    await first?.call('uninstall');
  }

  async close(): Promise<void> {
    await Promise.all([...this.#opened.values()].map((link) => link.close()));
  }

  async #inspected(destination: Destination): Promise<Link> {
    const link = new Link(destination, this.#upload);
    await link.inspect();
    this.#opened.set(destination, link);
    return link;
  }
}

/** Fails only when all have ended, so that nothing is installed after the clean-up. */
async function allEnded<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
