/**
 * Replicas whose processes open their storage themselves, and hand it over to the storage host for
 * a migration (handover.ts). A process stays connected as long as it lives, so that the storage
 * host can request the handover.
 */
import { setTimeout } from 'node:timers/promises';

import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { parseReplica, replicaText } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { sameUris } from '../../storage/binding/fences/parking.ts';
import { missingStorage } from '../../storage/binding/locations/missing-storage.ts';
import { readHolder, writeHolder } from '../../storage/binding/record/holder-file.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { findReplica } from '../replicas/find-replica.ts';
import type { HostedReplicas, Taking } from '../replicas/hosted-replicas.ts';
import { followLocation, knownLocation, type Locating } from '../replicas/registered-location.ts';
import type { Registration } from '../replicas/registration.ts';
import { underReplicaLock } from '../replicas/replica-record.ts';
import {
  ServedReplica,
  type OpenedSession,
  type SessionOpener,
} from '../replicas/served-replica.ts';
import { HandBacks, requireIntactSnapshot } from './hand-back.ts';
import { AskedProcesses } from './handover-requests.ts';
import {
  completeWrites,
  convertForProcess,
  giveToProcess,
  isConverted,
  isHalfDeleted,
  leaveWithProcess,
  requireStorage,
  requireUnwritten,
  whyInUse,
  whyKept,
  whyUnopenable,
  type Hands,
} from './handover.ts';
import { requireCarriedSnapshot } from './snapshot-check.ts';

/** Who owns a replica when its process starts and, if not the process, why. */
export type Kept =
  | {
      readonly open: InstanceUris;
      /** The replica's directory in the storage host's state, with the lock and the holder file. */
      readonly directory: string;
    }
  | { readonly served: string };

/** The number of passes over a log that its process is writing. All but the first are short. */
const passesAhead = 3;

/** How often the storage host looks for a process that has not connected yet. */
const reconnectionMs = 50;

/** For the journal. */
const by = `storage host (pid ${process.pid})`;

export class ProcessReplicas {
  readonly handBacks: HandBacks;
  readonly #hosted: HostedReplicas;
  readonly #families: FamilyRegistry;
  readonly #log: Log;
  readonly #processes = new AskedProcesses((name, reason) =>
    this.#hosted.refuse(name, withProcess(name, reason)),
  );
  /** The checks of a replica's storage that were done while its process still owned it. */
  readonly #checked = new Map<string, Map<string, unknown>>();

  /**
   * New replicas whose processes have not created their storage yet. Only these may start empty
   * (CUT-14). After a restart the storage host cannot know that any more, and refuses them.
   */
  readonly #uncreated = new Set<string>();

  /** Replicas whose last process knew only the listed files of a snapshot. */
  readonly #oldClients = new Set<string>();

  constructor(hosted: HostedReplicas, { families, log }: { families: FamilyRegistry; log: Log }) {
    this.#hosted = hosted;
    this.#families = families;
    this.#log = log;
    this.handBacks = new HandBacks(hosted, families);
  }

  /**
   * Before a registration takes effect, compares its location with the known one, and follows a
   * directory that was moved (host/replicas/registered-location.ts).
   */
  locate(
    { replica, uris }: Registration,
    { places, stateDir }: Pick<Locating, 'places' | 'stateDir'>,
  ): Promise<void> {
    const name = replicaText(replica);
    return this.#hosted.inTurn(name, async () => {
      const present = this.#hosted.all.get(name);
      if (hasCode(present, 'replica.opening')) throw present;
      const store = this.#hosted.storeOf(replica);
      const named = this.#hosted.namedLocation(name);
      const warn = (line: string) => this.#log(line, { replica: name }, 'warn');
      const locating = { store, families: this.#families, by, places, stateDir, named, warn };
      if (!(await followLocation(locating, uris()))) return;
      warn(`${name} was moved to ${instanceText(uris())}`);
      // It is registered again, with its new location.
      if (named !== null) await this.#hosted.leave(name);
    });
  }

  /**
   * Called when a replica's process starts. Hands the replica over to it if possible. Ends all
   * earlier sessions.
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
      const hands = this.#handsOf(name);
      const { files, directory } = hands.store;
      const given = (open: InstanceUris) => ({ open, directory: directory.root });
      const holder = await readHolder(files, directory.holder);
      const record = await hands.store.read();
      if (holder?.by === 'process') {
        this.#hosted.refuse(name, withProcess(name));
        const uris = record?.primary.uris ?? holder.uris;
        if (!(await this.#isUncreated(name))) await this.#requireOwnStorage(name, uris);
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
        if (record === null) this.#uncreated.add(name);
        this.#hosted.refuse(name, withProcess(name));
        return given(uris);
      }
      if (why !== null) {
        if (holder?.by === 'process') await this.#take(name);
        return { served: why };
      }
      const served = this.#hosted.all.get(name);
      if (hasCode(served, 'replica.opening')) throw served;
      await requireStorage(hands, record.primary.uris);
      await requireNotBehind(served);
      if (!isConverted(this.#families.familyOf(record.primary.uris), schemes)) {
        return given(await this.#give(name, served));
      }
      // Its session reports what is wrong with the storage, or works without the conversion.
      if (!(served instanceof ServedReplica)) return { served: messageOf(served) };
      return requireIntactSnapshot(served)
        .then(() => this.#giveOrServe(name, { served, opens: schemes }))
        .then(given, (error: unknown) => ({ served: messageOf(error) }));
    });
  }

  /** The status reports a loss until the next start, so that it need not read a disk that hangs. */
  async #requireOwnStorage(name: string, uris: InstanceUris): Promise<void> {
    try {
      await requireStorage(this.#handsOf(name), uris);
    } catch (cause) {
      this.#hosted.refuse(name, Object.assign(withProcess(name), { cause }));
      throw cause;
    }
  }

  /** A process that had the storage open may have deleted it since it sent its call. */
  async #requireUndeleted({ replica, uris }: Registration, wasOpen: boolean): Promise<void> {
    const store = this.#hosted.storeOf(replica);
    const isInDoubt =
      (await isHalfDeleted(store)) || (wasOpen && (await knownLocation(store)) === null);
    if (isInDoubt) await requireStorage({ store, families: this.#families }, uris());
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

  /** After a failure the replica is served again, unless the holder file names its process. */
  async #giveOrServe(
    name: string,
    { served, opens }: { served: ServedReplica; opens: readonly string[] },
  ): Promise<InstanceUris> {
    const converts = isConverted(this.#families.familyOf(served.mirror.sides.primary.uris), opens);
    try {
      return await this.#give(name, served, { converts });
    } catch (error) {
      const line = `${name} could not be handed to its process: ${messageOf(error)}`;
      this.#log(line, { replica: name }, 'warn');
      await this.#hosted.reopen(name);
      throw error;
    }
  }

  /** Permanently false once the storage has been seen. */
  async #isUncreated(name: string): Promise<boolean> {
    if (!this.#uncreated.has(name)) return false;
    const { store, families } = this.#handsOf(name);
    const uris = await knownLocation(store);
    const missing = uris && (await missingStorage({ files: store.files, families }, uris));
    if (missing === null) this.#uncreated.delete(name);
    return missing !== null;
  }

  /** Polls until the process has created its storage, or has gone. */
  async #awaitCreation(name: string): Promise<void> {
    try {
      for (let isThere = true; (await this.#isUncreated(name)) && isThere;) {
        await setTimeout(reconnectionMs, undefined, { ref: false });
        isThere = this.#processes.isConnected(name);
      }
    } catch {
      // A location that cannot be read may have state.
      this.#uncreated.delete(name);
    }
  }

  /**
   * Records the process that has called {@link keep}. @returns a function to call when it has gone
   */
  connected(name: string, ask: () => void, { wholeTree = false } = {}): () => void {
    if (wholeTree) this.#oldClients.delete(name);
    else this.#oldClients.add(name);
    const left = this.#processes.connected(name, ask);
    void this.#awaitCreation(name);
    return () => {
      if (left() && this.#processes.isAwaited(name)) void this.#takeAlone(name);
    };
  }

  /** The process cannot hand over yet, and will retry. @returns whether any caller is waiting */
  postpone(name: string, reason: string): boolean {
    return this.#processes.postpone(name, reason);
  }

  /** The process has gone before the handover. If it reconnects, the replica is requested again. */
  async #takeAlone(name: string): Promise<void> {
    try {
      await this.#hosted.inTurn(name, () => this.#take(name));
      this.#processes.settle(name);
    } catch (error) {
      if (!hasCode(error, 'instance.locked')) this.#processes.settle(name, error);
    }
  }

  /**
   * From now on the process uses the storage host. It owned the replica, but does not have it open.
   * @returns where the storage is
   */
  serve(registration: Registration): Promise<InstanceUris> {
    const name = replicaText(registration.replica);
    return this.#hosted.inTurn(name, async () => {
      await this.#hosted.add(registration);
      const { store, families } = this.#handsOf(name);
      if (registration.create && (await this.#isUncreated(name))) {
        const uris = (await knownLocation(store)) ?? registration.uris();
        await (await families.open(uris, 'create', { files: store.files })).close();
        this.#uncreated.delete(name);
      }
      await this.#take(name);
      const record = await store.read();
      return record?.primary.uris ?? registration.uris();
    });
  }

  /**
   * Called when the process has closed its storage. Takes the replica over, and begins a session.
   * @throws why that failed; the process then remains the owner
   */
  async take(name: string, opener: SessionOpener): Promise<OpenedSession> {
    try {
      // It may have saved another snapshot since it was asked.
      await this.#requireCarriedSnapshot(name);
      const checked = this.#checked.get(name);
      const how = { ...(checked && { checked }), opener: opener.opener };
      const served = await this.#hosted.inTurn(name, () => this.#take(name, how));
      const session = await served.open(opener);
      this.#processes.settle(name);
      return session;
    } catch (error) {
      this.#processes.settle(name, error);
      throw error;
    }
  }

  /**
   * Resolves when the storage host owns the replica. Requests it from its process or, if there is
   * no process, takes it directly.
   * @throws the signal's reason; why the storage host cannot take it
   */
  async obtain(name: string, signal: AbortSignal): Promise<void> {
    const isThere = await this.#isConnected(name, signal);
    if (!this.#isWithProcess(name)) return;
    await this.#requireCarriedSnapshot(name);
    if (!isThere) {
      await this.#hosted.inTurn(name, () => this.#take(name));
      return;
    }
    await this.#checkAhead(name);
    await this.#hosted.inTurn(name, async () => {
      if (this.#isWithProcess(name)) await this.#hosted.prepare(name);
    });
    try {
      await this.#processes.given(name, signal);
    } catch (error) {
      await this.#hosted.inTurn(name, async () => {
        if (!this.#isWithProcess(name)) return;
        this.#checked.delete(name);
        this.#hosted.refuse(name, withProcess(name));
        await leaveWithProcess(this.#handsOf(name));
      });
      throw error;
    }
  }

  /**
   * Whether the replica's process runs. It may not have connected yet, because the storage host has
   * just started. A running process holds the lock.
   */
  async #isConnected(name: string, signal: AbortSignal): Promise<boolean> {
    while (
      !this.#processes.isConnected(name) &&
      (await this.#hosted.inTurn(name, () => this.#isLocked(name)))
    ) {
      await setTimeout(reconnectionMs, undefined, { signal });
    }
    return this.#processes.isConnected(name);
  }

  async #isLocked(name: string): Promise<boolean> {
    if (!this.#isWithProcess(name)) return false;
    try {
      return await underReplicaLock(this.#handsOf(name).store, async () => false);
    } catch (error) {
      if (hasCode(error, 'instance.locked')) return true;
      throw error;
    }
  }

  async #requireCarriedSnapshot(name: string): Promise<void> {
    if (!this.#isWithProcess(name)) return;
    await requireCarriedSnapshot(this.#handsOf(name), { wholeTree: !this.#oldClients.has(name) });
  }

  #isWithProcess(name: string): boolean {
    return hasCode(this.#hosted.all.get(name), 'replica.with-process');
  }

  /** Checks in advance, so that at the handover the process waits only for the end of its log. */
  async #checkAhead(name: string): Promise<void> {
    const { files, directory } = this.#handsOf(name).store;
    const holder = await readHolder(files, directory.holder);
    if (holder === null) return;
    const checked = new Map<string, unknown>();
    const family = this.#families.familyOf(holder.uris);
    // Again for what was written meanwhile.
    for (let pass = 0; pass < passesAhead; pass += 1) {
      await family.checkAhead?.(holder.uris, { files, checked });
    }
    this.#checked.set(name, checked);
  }

  /**
   * Hands a replica back permanently. This storage host then no longer has it.
   * @returns where its storage is
   * @throws `replica.in-use`
   */
  release(name: string, operator: string): Promise<InstanceUris> {
    return this.#hosted.inTurn(name, async () => {
      const { store } = this.#handsOf(name);
      const record = await store.read();
      const served = this.#hosted.all.get(name);
      const isOpen =
        served instanceof ServedReplica ? served.hasSession : await this.#isLocked(name);
      const actual = (record && whyInUse(record)) ?? (isOpen ? 'a client has it open' : null);
      if (actual !== null) throw fail('replica.in-use', { replica: name, actual });
      if (served instanceof ServedReplica) await served.lookAtDisk();
      const holder = await readHolder(store.files, store.directory.holder);
      const uris =
        holder?.by === 'process' ? holder.uris : await this.#give(name, served, { operator });
      await this.#hosted.leave(name);
      return uris;
    });
  }

  /** @param how only for a process that hands over, whose last write has then succeeded */
  async #take(name: string, how: Taking = {}): Promise<ServedReplica> {
    const present = this.#hosted.all.get(name);
    if (present instanceof ServedReplica && present.refusal === null) return present;
    const hands = this.#handsOf(name);
    const { store } = hands;
    // A process that hands over has closed the storage. Otherwise a program that takes no locks may
    // be running there.
    if (how.checked === undefined) await requireUnwritten(hands);
    const served = await this.#hosted.take(name, how);
    this.#checked.delete(name);
    if (served instanceof ServedReplica) return served;
    // If the handover got so far that the storage host owns the replica, hand it back.
    const holder = await readHolder(store.files, store.directory.holder);
    if (holder?.by === 'host') await this.#give(name, served);
    else this.#hosted.refuse(name, withProcess(name));
    throw served;
  }

  /** Closes the replica, if it is served, and gives it to its process. */
  async #give(
    name: string,
    served: ServedReplica | Error | undefined,
    { operator, converts = false }: { operator?: string; converts?: boolean } = {},
  ): Promise<InstanceUris> {
    const hands = { ...this.#handsOf(name), ...(operator !== undefined && { by: operator }) };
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

  #handsOf(name: string): Hands {
    return { store: this.#hosted.recordOf(name), families: this.#families, by };
  }
}

/**
 * The process would not notice that its storage was restored from an older copy (CUT-12).
 * @throws `pair.below-watermark`
 */
async function requireNotBehind(served: ServedReplica | Error | undefined): Promise<void> {
  const refusal = served instanceof ServedReplica ? await served.lookAtDisk() : served;
  if (hasCode(refusal, 'pair.below-watermark')) throw refusal;
}

function withProcess(name: string, actual = 'its process owns it'): Error {
  return fail('replica.with-process', { replica: name, actual });
}
