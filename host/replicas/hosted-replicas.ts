/**
 * A storage host's configured and registered replicas. Each is served, or refused for its own
 * reason.
 */
import { assert, fail, hasCode, QuorumshiftError, messageOf } from '../../core/errors.ts';
import { parseReplica, replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import type { InstanceRef } from '../../schemas/binding-record.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { NamedPlaces, namingAlone } from '../../storage/binding/record/named-instances.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { makeDirectories } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { isLoss } from '../disk-checks/lost-state.ts';
import { explainDenial } from '../foreign-files.ts';
import { whyInUse } from '../handover/handover.ts';
import { newerSide, type NewerSide } from '../mirror/newer-side.ts';
import { promoteSide, requireRollback, type Promotion } from '../mirror/promote-side.ts';
import {
  deleteReplica,
  forgetReplica,
  hasRemains,
  removeRemains,
  requireUnused,
  type Deletion,
} from './delete-replica.ts';
import { isDeletionRequested, noteDeletionRequest } from './deletion-request.ts';
import type { ServedReplicas } from './find-replica.ts';
import { NamingBatches } from './first-record-batches.ts';
import { parallelWithTimeout, type Patience } from './parallel-with-timeout.ts';
import { releaseRegistration, writeRegistration, type Registration } from './registration.ts';
import { adviceFor, advisesPromotion } from './replica-advice.ts';
import { prepareTaking, underReplicaLock } from './replica-record.ts';
import type { ServedReplicaOptions } from './served-replica-options.ts';
import { ServedReplica } from './served-replica.ts';

/** How many replicas are opened or closed at a time. Opening reads every segment's headers. */
const atOnce = 4;
/** How long a replica whose disk does not respond keeps the others waiting. */
const usualPatienceMs = 10_000;

export interface HostedReplicasOptions {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly stateDir: string;
  readonly log: Log;
  readonly replicas: readonly HostedReplica[];
  /** Builds a replica that its process registers later. */
  readonly hostedOf: (registration: Registration) => HostedReplica;
  /** How long a replica that does not answer delays the others; 10 s by default. */
  readonly patienceMs?: number | undefined;
}

/** A configured or registered replica. */
export interface HostedReplica {
  readonly replica: ReplicaName;
  /**
   * Returns the options with which the replica is served.
   * @throws errors in its configuration, which affect only this replica
   */
  readonly options: () => ServedReplicaOptions;
}

/** `checked` is what was checked ahead; `opener` begins a session next. */
export type Taking = Pick<ServedReplicaOptions, 'checked' | 'opener'>;
type Start = Pick<ServedReplicaOptions, 'named' | 'takes' | 'checked' | 'opener'>;

export class HostedReplicas {
  readonly #options: HostedReplicasOptions;
  readonly #replicas: Map<string, HostedReplica>;
  readonly #all = new Map<string, ServedReplica | Error>();
  readonly #newerSides = new WeakMap<Error, NewerSide>();
  readonly #patience: Patience;
  /** Each resolves when its replica has been opened or refused. */
  readonly #starting = new Map<string, Promise<void>>();
  readonly #naming: NamingBatches;
  /** Serializes the decisions about each replica. */
  readonly #turns = new Map<string, Promise<unknown>>();

  private constructor(options: HostedReplicasOptions) {
    this.#options = options;
    this.#patience = { atOnce, patienceMs: options.patienceMs ?? usualPatienceMs };
    this.#naming = new NamingBatches(options, this.#patience);
    this.#replicas = new Map(options.replicas.map((given) => [replicaText(given.replica), given]));
  }

  /**
   * Opens all replicas. A replica that cannot be served safely is refused, and the reason is
   * logged. A replica whose disk does not respond is refused until it is open. The others are
   * served.
   */
  static async open(options: HostedReplicasOptions): Promise<HostedReplicas> {
    const { files } = options;
    const hosted = new HostedReplicas(options);
    const unknown: string[] = [];
    const known: string[] = [];
    for (const name of hosted.#replicas.keys()) {
      const { directory } = hosted.recordOf(name);
      const isKnown = (await files.stat(directory.record)) !== null;
      (isKnown ? known : unknown).push(name);
      const since = new Date().toISOString();
      hosted.#all.set(name, fail('replica.opening', { replica: name, since }));
    }
    hosted.#sayLate(await hosted.#startAll(known));
    if (unknown.length > 0) await hosted.#startUnknown(unknown);
    return hosted;
  }

  /**
   * Writes the first records of all new replicas under one lock, after reading all records once. As
   * long as the disk of one of them does not answer, no other process can name an instance.
   */
  #startUnknown(names: readonly string[]): Promise<void> {
    const { files, families, stateDir } = this.#options;
    return new Promise((resolve, reject) => {
      const named = namingAlone(files, stateDir, async () => {
        const places = await NamedPlaces.read({ families, files, stateDir });
        const late = await this.#startAll(names, places);
        this.#sayLate(late);
        resolve();
        await Promise.all(late.values());
      });
      named.catch(reject);
    });
  }

  #startAll(names: readonly string[], named?: NamedPlaces) {
    return parallelWithTimeout(names, this.#patience, (name) =>
      this.#start(name, named && { named }),
    );
  }

  #sayLate(late: ReadonlyMap<string, Promise<void>>): void {
    for (const name of late.keys()) {
      const line = `${name} is not served yet: waiting for its disk to respond`;
      this.#options.log(line, { replica: name }, 'warn');
    }
  }

  /**
   * Closes all replicas, even if one fails or does not answer.
   * @returns the replicas that do not answer. Their unacknowledged operations may be lost
   */
  async close(): Promise<readonly string[]> {
    const late = await parallelWithTimeout([...this.#all.keys()], this.#patience, (name) =>
      this.#close(name),
    );
    return [...late.keys()];
  }

  async #close(name: string): Promise<void> {
    await this.#starting.get(name);
    const found = this.#all.get(name);
    if (!(found instanceof ServedReplica)) return;
    try {
      await found.close();
    } catch (error) {
      const reason = messageOf(error);
      const line = `${name} could not be closed cleanly: ${reason}`;
      this.#options.log(line, { replica: name }, 'warn');
    }
  }

  get all(): ServedReplicas {
    return this.#all;
  }

  /** Its record, whether it is served or not. @throws `session.unknown-replica` */
  recordOf(name: string): RecordStore {
    return this.storeOf(this.#find(name).replica);
  }

  /** Returns a replica's record store, even if this storage host does not have the replica. */
  storeOf(replica: ReplicaName): RecordStore {
    const { files, stateDir } = this.#options;
    return new RecordStore({ files, stateDir, replica, now: () => new Date() });
  }

  /**
   * Promotes one side of a replica that cannot be served (host/mirror/promote-side.ts), and serves
   * it.
   * @returns the location of its new primary
   * @throws `session.unknown-replica`, `promotion.refused` if it is served; why it cannot be
   *   promoted; why it still cannot be served
   */
  promote(name: string, promotion: Promotion): Promise<InstanceRef> {
    const done = this.inTurn(name, async () => {
      const { options } = this.#find(name);
      const found = this.#all.get(name);
      const store = this.recordOf(name);
      if (promotion.claim) requireRollback(store, promotion, await store.read());
      if (found instanceof ServedReplica) {
        const actual =
          found.mirror.sides.mirror === null
            ? 'the storage host serves it without a mirror. If a side was promoted already and a migration still waits, resume that'
            : 'the storage host still serves it, so use "cutover" to change sides';
        const { side } = promotion;
        if (!promotion.claim && !found.isPoisoned && !(await isLost(found)))
          throw fail('promotion.refused', { replica: name, side, actual });
        // It has failed already; what matters is that its locks are gone.
        await found.close().catch(() => {});
      }
      try {
        const wasServed = found instanceof ServedReplica && found.refusal === null;
        return await promoteSide(options(), { ...promotion, wasServed });
      } finally {
        await this.#start(name);
      }
    });
    return done.then((primary) => {
      const served = this.#all.get(name);
      if (served instanceof Error) throw served;
      return primary;
    });
  }

  /**
   * Serves a replica from now on, even after a restart. A replica that is already served is
   * unchanged. A refused replica is retried at the location where its configuration or record names
   * it.
   * @returns where its storage is
   * @throws why it cannot be served
   */
  register(registration: Registration): Promise<InstanceUris> {
    const name = replicaText(registration.replica);
    return this.inTurn(name, async () => {
      const present = this.#all.get(name);
      const isServed = present instanceof ServedReplica && present.refusal === null;
      if (hasCode(present, 'replica.opening')) throw present;
      if (!isServed) {
        if (present instanceof ServedReplica) await present.close().catch(() => {});
        const isNew = !this.#replicas.has(name);
        if (isNew) this.#replicas.set(name, this.#options.hostedOf(registration));
        await this.#startAlone(name);
        const served = this.#all.get(name);
        if (isNew && served instanceof Error) this.forget(name);
        if (served instanceof Error) throw served;
        if (isNew) await writeRegistration(this.#options, registration);
      }
      const record = await this.recordOf(name).read();
      assert(record !== null, 'a replica that is served has a record');
      return record.primary.uris;
    });
  }

  /**
   * Deletes a replica and its data (delete-replica.ts).
   * @returns a description of what was not deleted, and why
   * @throws `session.unknown-replica`, `replica.in-use`, `replica.opening`
   */
  delete(name: string, deletion: Deletion): Promise<string[]> {
    return this.inTurn(name, async () => {
      const store = this.storeOf(parseReplica(name));
      if (deletion.isOperator === true && !this.knows(name) && (await hasRemains(store))) {
        return removeRemains(store, this.#options, deletion);
      }
      this.#find(name);
      const record = await store.read();
      const found = this.#all.get(name);
      const isUsed = record !== null && whyInUse(record) !== null;
      // Otherwise nothing could end the migration of a replica that no side can continue.
      const isGivenUp = isUsed && deletion.isOperator === true && (await isLost(found));
      const wasRequested = deletion.isOperator === true && (await isDeletionRequested(store));
      if (record?.migration?.mode === 'live' && deletion.isOperator !== true)
        await noteUnlessOpen(store, found);
      if (isUsed && !isGivenUp && !wasRequested) requireUnused(record);
      if (hasCode(found, 'replica.opening')) throw found;
      if (found instanceof ServedReplica) {
        const actual = 'a client has it open';
        if (found.hasSession) throw fail('replica.in-use', { replica: name, actual });
        // Storage that is gone cannot be closed cleanly; what matters is that its locks are gone.
        await found.close().catch(() => {});
      }
      try {
        const remove = isGivenUp ? forgetReplica : deleteReplica;
        const named = this.namedLocation(name);
        const kept = await remove(
          store,
          { ...this.#options, named },
          { ...deletion, wasRequested },
        );
        this.forget(name);
        const line = [`${name} was deleted: ${deletion.reason}`, ...kept].join('; ');
        this.#options.log(line, { replica: name, by: deletion.by });
        return kept;
      } catch (error) {
        await this.#start(name);
        throw error;
      }
    });
  }

  /** Whether the configuration or a registration names it. */
  knows(name: string): boolean {
    return this.#replicas.has(name);
  }

  /** The location that the configuration or a registration names; null if neither names it. */
  namedLocation(name: string): InstanceUris | null {
    try {
      return this.#replicas.get(name)?.options().uris ?? null;
    } catch (error) {
      // A damaged registration is reported when the replica is opened.
      if (hasCode(error, 'data.corrupt')) return null;
      throw error;
    }
  }

  /** Adds the replica to this storage host, persistently, without opening it. */
  async add(registration: Registration): Promise<void> {
    const name = replicaText(registration.replica);
    if (this.#replicas.has(name)) return;
    await makeDirectories(this.#options.files, this.storeOf(registration.replica).directory.root);
    await writeRegistration(this.#options, registration);
    this.#replicas.set(name, this.#options.hostedOf(registration));
  }

  /** Runs work that gives a replica its first record, while no other process names any paths. */
  naming(work: (named: NamedPlaces) => Promise<void>): Promise<void> {
    return this.#naming.run(work);
  }

  /** Prepares to take the replica over from its process, which still owns it (`prepareTaking`). */
  async prepare(name: string): Promise<void> {
    const { options } = this.#find(name);
    if ((await this.recordOf(name).read()) !== null) await prepareTaking(options());
    else await this.#naming.run((named) => prepareTaking({ ...options(), named }));
  }

  /** Opens the storage that its process hands over, or records why that failed. */
  async take(name: string, how: Taking = {}): Promise<ServedReplica | Error> {
    await this.#startAlone(name, { takes: true, ...how });
    return this.#all.get(name) ?? fail('session.unknown-replica', { replica: name, served: '' });
  }

  /** Opens a replica again that was closed for a handover that has failed. */
  reopen(name: string): Promise<void> {
    return this.#start(name);
  }

  /** Records why it is not served. */
  refuse(name: string, reason: Error): void {
    this.#all.set(name, reason);
  }

  /** Removes the replica from this storage host, persistently. Its storage stays. */
  async leave(name: string): Promise<void> {
    await releaseRegistration(this.#options, this.#find(name).replica);
    this.forget(name);
  }

  /** Removes the replica from this process's memory. */
  forget(name: string): void {
    this.#replicas.delete(name);
    this.#all.delete(name);
    this.#starting.delete(name);
  }

  /** Serializes the decisions about each replica. */
  inTurn<Result>(name: string, decide: () => Promise<Result>): Promise<Result> {
    const done = (this.#turns.get(name) ?? Promise.resolve()).then(decide);
    const settled = done.then(
      () => {},
      () => {},
    );
    this.#turns.set(name, settled);
    void settled.then(() => {
      if (this.#turns.get(name) === settled) this.#turns.delete(name);
    });
    return done;
  }

  /**
   * Opens one replica. A replica without a record names its paths while no other replica names any.
   */
  async #startAlone(name: string, how: Start = {}): Promise<void> {
    if ((await this.recordOf(name).read()) !== null) await this.#start(name, how);
    else await this.#naming.run((named) => this.#start(name, { ...how, named }));
  }

  #find(name: string): HostedReplica {
    const found = this.#replicas.get(replicaText(parseReplica(name)));
    if (found !== undefined) return found;
    const served = [...this.#replicas.keys()].join(', ') || 'none';
    throw fail('session.unknown-replica', { replica: name, served });
  }

  #start(name: string, how: Start = {}): Promise<void> {
    const started = this.#startNow(name, how);
    this.#starting.set(name, started);
    return started;
  }

  async #pathsOf(name: string): Promise<string[]> {
    const { families } = this.#options;
    const store = this.recordOf(name);
    const record = await store.read().catch(() => null);
    const refs = [record?.primary, record?.mirror?.ref].filter((ref) => ref !== undefined);
    const sides = refs.map((ref) => urisNow(families, ref));
    if (record === null) sides.push(this.#find(name).options().uris);
    return [store.directory.root, ...sides.flatMap((uris) => ownPaths(families, uris))];
  }

  /** Reads them now, because a status that opened them could collide with a promotion. */
  async #compareSides(name: string, refusal: Error): Promise<void> {
    if (!advisesPromotion(refusal)) return;
    const record = await this.recordOf(name)
      .read()
      .catch(() => null);
    const newer = record && (await newerSide(this.#options, record).catch(() => null));
    if (newer !== null) this.#newerSides.set(refusal, newer);
  }

  /** The newer side of the pair when it was refused; undefined if there was none. */
  newerSideOf(refusal: Error): NewerSide | undefined {
    return this.#newerSides.get(refusal);
  }

  async #startNow(name: string, how: Start): Promise<void> {
    const { log } = this.#options;
    const { options } = this.#find(name);
    try {
      this.#all.set(name, await ServedReplica.start({ ...options(), ...how }));
    } catch (error) {
      const thrown = error instanceof Error ? error : new Error(String(error));
      const cause = await explainDenial(thrown, () => this.#pathsOf(name)).catch(() => thrown);
      await this.#compareSides(name, cause);
      this.#all.set(name, cause);
      if (hasCode(cause, 'replica.with-process')) {
        log(`${name} is owned by its process`, { replica: name });
        return;
      }
      const remedy = cause instanceof QuorumshiftError ? ` (${cause.definition.remedy})` : '';
      const code = cause instanceof QuorumshiftError ? cause.code : null;
      const parts = { replica: name, code };
      log(`${name} is not served: ${cause.message}${remedy}`, parts, 'error');
      // An unreadable record is a separate reason for refusal, which has been reported.
      const record = await this.recordOf(name)
        .read()
        .catch(() => null);
      const newer = this.newerSideOf(cause);
      const { next } = adviceFor({ name, record, refusal: cause, holdsProof: false, newer });
      for (const command of next) log(`${name}: next: ${command}`, parts, 'error');
    }
  }
}

/** Whether its state is gone or damaged. A replica that is refused for another reason is not. */
async function isLost(found: ServedReplica | Error | undefined): Promise<boolean> {
  if (!(found instanceof ServedReplica)) return isLoss(found);
  if (found.refusal !== null) return isLoss(found.refusal);
  return (await found.mirror.primaryLoss()) !== null;
}

/** Records a process's request to delete its replica, unless a node still runs on it. */
async function noteUnlessOpen(
  store: RecordStore,
  found: ServedReplica | Error | undefined,
): Promise<void> {
  try {
    if (found instanceof ServedReplica) await noteDeletionRequest(store, () => found.hasSession);
    else await underReplicaLock(store, () => noteDeletionRequest(store));
  } catch (error) {
    if (!hasCode(error, 'instance.locked')) throw error;
  }
}
