/**
 * Changes the owner of a replica, and holds the state that both directions of a handover share
 * (to-host.ts, to-process.ts). Call `take` and `give` only in the replica's turn.
 */
import { setTimeout } from 'node:timers/promises';

import { fail, hasCode, messageOf } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { missingStorage } from '../../storage/binding/locations/missing-storage.ts';
import { readHolder } from '../../storage/binding/record/holder-file.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { HostedReplicas, Taking } from '../replicas/hosted-replicas.ts';
import { knownLocation } from '../replicas/registered-location.ts';
import { underReplicaLock } from '../replicas/replica-record.ts';
import { ServedReplica } from '../replicas/served-replica.ts';
import { AskedProcesses } from './handover-requests.ts';
import {
  completeWrites,
  convertForProcess,
  giveToProcess,
  requireUnwritten,
  type Hands,
} from './handover.ts';

/** How often the storage host looks for a process that has not connected yet. */
export const reconnectionMs = 50;

/** For the journal. */
export const by = `storage host (pid ${process.pid})`;

export class Ownership {
  readonly #hosted: HostedReplicas;
  readonly #families: FamilyRegistry;
  readonly #log: Log;
  readonly processes: AskedProcesses = new AskedProcesses((name, reason) =>
    this.#hosted.refuse(name, withProcess(name, reason)),
  );
  /** The checks of a replica's storage that were done while its process still owned it. */
  readonly checked: Map<string, Map<string, unknown>> = new Map();

  /**
   * New replicas whose processes have not created their storage yet. Only these may start empty
   * (CUT-14). After a restart the storage host cannot know that any more, and refuses them.
   */
  readonly uncreated: Set<string> = new Set();

  constructor(hosted: HostedReplicas, { families, log }: { families: FamilyRegistry; log: Log }) {
    this.#hosted = hosted;
    this.#families = families;
    this.#log = log;
  }

  /**
   * Opens and serves the replica. After a failure, its process remains the owner.
   * @param how only for a process that hands over, whose last write has then succeeded
   */
  async take(name: string, how: Taking = {}): Promise<ServedReplica> {
    const present = this.#hosted.all.get(name);
    if (present instanceof ServedReplica && present.refusal === null) return present;
    const hands = this.handsOf(name);
    const { store } = hands;
    // A process that hands over has closed the storage. Otherwise a program that takes no locks may
    // be running there.
    if (how.checked === undefined) await requireUnwritten(hands);
    const served = await this.#hosted.take(name, how);
    this.checked.delete(name);
    if (served instanceof ServedReplica) return served;
    // If the handover got so far that the storage host owns the replica, hand it back.
    const holder = await readHolder(store.files, store.directory.holder);
    if (holder?.by === 'host') await this.give(name, served);
    else this.#hosted.refuse(name, withProcess(name));
    throw served;
  }

  /** Closes the replica, if it is served, and gives it to its process. */
  async give(
    name: string,
    served: ServedReplica | Error | undefined,
    { operator, converts = false }: { operator?: string; converts?: boolean } = {},
  ): Promise<InstanceUris> {
    const hands = { ...this.handsOf(name), ...(operator !== undefined && { by: operator }) };
    let uris: InstanceUris | null = null;
    const give = async () => {
      if (converts) await convertForProcess(hands);
      uris = await giveToProcess(hands);
    };
    // A replica that was closed stays refused if it cannot be given.
    const refuse = (error: unknown) => {
      if (error instanceof Error) this.#hosted.refuse(name, error);
      throw error;
    };
    if (served instanceof ServedReplica && !served.isPoisoned)
      await served.close(give).catch(refuse);
    else {
      // Its failure is already known, and its unfinished writes are completed below.
      if (served instanceof ServedReplica) await served.close().catch(() => {});
      await underReplicaLock(hands.store, async () => {
        await this.#completeWrites(name, hands);
        await give();
      }).catch(refuse);
    }
    this.#hosted.refuse(name, withProcess(name));
    if (uris === null) throw new Error(`${name} was closed before`);
    return uris;
  }

  async #completeWrites(name: string, hands: Hands): Promise<void> {
    try {
      await completeWrites(hands);
    } catch (error) {
      // The new owner may be able to read more of it than a storage host, which has to append to
      // it.
      const line = `${name}: its storage is handed over unchanged: ${messageOf(error)}`;
      this.#log(line, { replica: name }, 'warn');
    }
  }

  isWithProcess(name: string): boolean {
    return hasCode(this.#hosted.all.get(name), 'replica.with-process');
  }

  async isLocked(name: string): Promise<boolean> {
    if (!this.isWithProcess(name)) return false;
    try {
      return await underReplicaLock(this.handsOf(name).store, async () => false);
    } catch (error) {
      if (hasCode(error, 'instance.locked')) return true;
      throw error;
    }
  }

  /** Whether a new replica still lacks its storage. Once that was seen, this stays false. */
  async isUncreated(name: string): Promise<boolean> {
    if (!this.uncreated.has(name)) return false;
    const { store, families } = this.handsOf(name);
    const uris = await knownLocation(store);
    const missing = uris && (await missingStorage({ files: store.files, families }, uris));
    if (missing === null) this.uncreated.delete(name);
    return missing !== null;
  }

  /** Polls until the process has created its storage, or has gone. */
  async awaitCreation(name: string): Promise<void> {
    try {
      for (let isThere = true; (await this.isUncreated(name)) && isThere;) {
        await setTimeout(reconnectionMs, undefined, { ref: false });
        isThere = this.processes.isConnected(name);
      }
    } catch {
      // A location that cannot be read may have state.
      this.uncreated.delete(name);
    }
  }

  handsOf(name: string): Hands {
    return { store: this.#hosted.recordOf(name), families: this.#families, by };
  }
}

/** The refusal that stands for a replica while its process owns it. */
export function withProcess(name: string, actual = 'its process owns it'): Error {
  return fail('replica.with-process', { replica: name, actual });
}
