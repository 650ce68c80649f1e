/** Hands a replica to its process: when that starts, after a migration, and at a release. */

import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { parseReplica, replicaText } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { sameUris } from '../../storage/binding/fences/parking.ts';
import { readHolder, writeHolder } from '../../storage/binding/record/holder-file.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { clearDeletionRequest } from '../replicas/deletion-request.ts';
import { findReplica } from '../replicas/find-replica.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import { knownLocation } from '../replicas/registered-location.ts';
import type { Registration } from '../replicas/registration.ts';
import { underReplicaLock } from '../replicas/replica-record.ts';
import { ServedReplica } from '../replicas/served-replica.ts';
import { HandBacks, requireIntactSnapshot } from './hand-back.ts';
import {
  isConverted,
  isHalfDeleted,
  requireStorage,
  whyInUse,
  whyKept,
  whyUnopenable,
} from './handover.ts';
import { withProcess, type Ownership } from './ownership.ts';

/** Who owns a replica when its process starts and, if not the process, why. */
export type Kept =
  | {
      readonly open: InstanceUris;
      /** The replica's directory in the storage host's state, with the lock and the holder file. */
      readonly directory: string;
    }
  | { readonly served: string };

export class HandoverToProcess {
  readonly handBacks: HandBacks;
  readonly #hosted: HostedReplicas;
  readonly #ownership: Ownership;
  readonly #families: FamilyRegistry;
  readonly #log: Log;

  constructor(
    hosted: HostedReplicas,
    ownership: Ownership,
    { families, log }: { families: FamilyRegistry; log: Log },
  ) {
    this.#hosted = hosted;
    this.#ownership = ownership;
    this.#families = families;
    this.#log = log;
    this.handBacks = new HandBacks(hosted, families);
  }

  /**
   * Hands the replica over to its process if possible, and ends all earlier sessions. It is called
   * when that process starts.
   * @param schemes those that it can open, and its formats
   * @throws `replica.storage-lost`, `pair.below-watermark`
   */
  keep(
    registration: Registration,
    schemes: readonly string[],
    { isOpen = false } = {},
  ): Promise<Kept> {
    const name = replicaText(registration.replica);
    return this.#hosted.inTurn(name, async () => {
      await this.#requireUndeleted(registration, isOpen);
      await this.#hosted.add(registration);
      const hands = this.#ownership.handsOf(name);
      await clearDeletionRequest(hands.store);
      const { files, directory } = hands.store;
      const given = (open: InstanceUris) => ({ open, directory: directory.root });
      const holder = await readHolder(files, directory.holder);
      const record = await hands.store.read();
      if (holder?.by === 'process') {
        this.#hosted.refuse(name, withProcess(name));
        const uris = record?.primary.uris ?? holder.uris;
        if (!(await this.#ownership.isUncreated(name))) await this.#requireOwnStorage(name, uris);
        // An operator may have released storage that only a storage host can open.
        const canOpen = whyUnopenable(this.#families, uris, schemes) === null;
        if (canOpen && sameUris(uris, holder.uris)) return given(holder.uris);
      }
      const why = record && whyKept(this.#families, record, schemes);
      if (record === null || (holder?.by === 'process' && why === null)) {
        // It is new, or was moved while it was stopped.
        const uris =
          record?.primary.uris ?? this.#hosted.namedLocation(name) ?? registration.uris();
        await underReplicaLock(hands.store, () =>
          writeHolder(files, directory.holder, { by: 'process', uris }),
        );
        if (record === null) this.#ownership.uncreated.add(name);
        this.#hosted.refuse(name, withProcess(name));
        return given(uris);
      }
      if (why !== null) {
        if (holder?.by === 'process') await this.#ownership.take(name);
        return { served: why };
      }
      const served = this.#hosted.all.get(name);
      if (hasCode(served, 'replica.opening')) throw served;
      await requireStorage(hands, record.primary.uris);
      await requireNotBehind(served);
      if (!isConverted(this.#families.familyOf(record.primary.uris), schemes)) {
        return given(await this.#ownership.give(name, served));
      }
      // Its session reports what is wrong with the storage, or works without the conversion.
      if (!(served instanceof ServedReplica)) return { served: messageOf(served) };
      return requireIntactSnapshot(served)
        .then(() => this.#giveOrServe(name, { served, opens: schemes }))
        .then(given, (error: unknown) => ({ served: messageOf(error) }));
    });
  }

  /**
   * Checks that the storage is present. The status reports a loss until the next start, so that it
   * need not read a disk that hangs.
   */
  async #requireOwnStorage(name: string, uris: InstanceUris): Promise<void> {
    try {
      await requireStorage(this.#ownership.handsOf(name), uris);
    } catch (cause) {
      this.#hosted.refuse(name, Object.assign(withProcess(name), { cause }));
      throw cause;
    }
  }

  /** Refuses a deleted replica. A process may have deleted it since it sent its call. */
  async #requireUndeleted({ replica, uris }: Registration, wasOpen: boolean): Promise<void> {
    const store = this.#hosted.storeOf(replica);
    const mayBeDeleted =
      (await isHalfDeleted(store)) || (wasOpen && (await knownLocation(store)) === null);
    if (mayBeDeleted) await requireStorage({ store, families: this.#families }, uris());
  }

  /**
   * Gives the replica to the process that has its latest session, and no call in progress.
   * @throws `session.fenced`, `replica.in-use`; why the storage could not be given
   */
  handBack(
    name: string,
    { epoch, opens }: { epoch: bigint; opens: readonly string[] },
  ): Promise<void> {
    return this.#hosted.inTurn(name, async () => {
      const served = findReplica(this.#hosted.all, parseReplica(name));
      const actual = await this.handBacks.whyKept(name, { served, opens });
      if (actual !== null) throw fail('replica.in-use', { replica: name, actual });
      const { epoch: current } = await served.status();
      if (epoch !== current) throw fail('session.fenced', { replica: name, epoch, current });
      const refusal = await served.lookAtDisk();
      if (refusal !== null) throw refusal;
      await this.#giveOrServe(name, { served, opens });
      this.#log(`${name} was handed back to its process`, { replica: name });
    });
  }

  /** Gives the replica away. After a failure it is served again, unless its process owns it. */
  async #giveOrServe(
    name: string,
    { served, opens }: { served: ServedReplica; opens: readonly string[] },
  ): Promise<InstanceUris> {
    const converts = isConverted(this.#families.familyOf(served.mirror.sides.primary.uris), opens);
    try {
      return await this.#ownership.give(name, served, { converts });
    } catch (error) {
      const line = `${name} could not be handed to its process: ${messageOf(error)}`;
      this.#log(line, { replica: name }, 'warn');
      await this.#hosted.reopen(name);
      throw error;
    }
  }

  /**
   * Hands a replica back permanently. This storage host then no longer has it.
   * @returns where its storage is
   * @throws `replica.in-use`
   */
  release(name: string, operator: string): Promise<InstanceUris> {
    return this.#hosted.inTurn(name, async () => {
      const { store } = this.#ownership.handsOf(name);
      const record = await store.read();
      const served = this.#hosted.all.get(name);
      const isOpen =
        served instanceof ServedReplica ? served.hasSession : await this.#ownership.isLocked(name);
      const actual = (record && whyInUse(record)) ?? (isOpen ? 'a client has it open' : null);
      if (actual !== null) throw fail('replica.in-use', { replica: name, actual });
      if (served instanceof ServedReplica) await served.lookAtDisk();
      const holder = await readHolder(store.files, store.directory.holder);
      const uris =
        holder?.by === 'process'
          ? holder.uris
          : await this.#ownership.give(name, served, { operator });
      await this.#hosted.leave(name);
      return uris;
    });
  }
}

/**
 * Refuses storage that was restored from an older copy, which a process would not notice (CUT-12).
 * @throws `pair.below-watermark`
 */
async function requireNotBehind(served: ServedReplica | Error | undefined): Promise<void> {
  const refusal = served instanceof ServedReplica ? await served.lookAtDisk() : served;
  if (hasCode(refusal, 'pair.below-watermark')) throw refusal;
}
