/** Hands a replica to the storage host, for a migration or because its process cannot open it. */
import { setTimeout } from 'node:timers/promises';

import { hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { readHolder } from '../../storage/binding/record/holder-file.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import { knownLocation } from '../replicas/registered-location.ts';
import type { Registration } from '../replicas/registration.ts';
import type { OpenedSession, SessionOpener } from '../replicas/served-replica.ts';
import { leaveWithProcess } from './handover.ts';
import { requireCarriedSnapshot } from './snapshot-check.ts';
import { reconnectionMs, withProcess, type Ownership } from './ownership.ts';

/** The number of passes over a log that its process is writing. All but the first are short. */
const passesAhead = 3;

export class HandoverToHost {
  readonly #hosted: HostedReplicas;
  readonly #ownership: Ownership;
  readonly #families: FamilyRegistry;
  /** Replicas whose last process knew only the listed files of a snapshot. */
  readonly #oldClients = new Set<string>();

  constructor(hosted: HostedReplicas, ownership: Ownership, families: FamilyRegistry) {
    this.#hosted = hosted;
    this.#ownership = ownership;
    this.#families = families;
  }

  /**
   * Records the process that has called `Keep`. @returns a function to call when it has gone
   */
  connected(name: string, ask: () => void, { wholeTree = false } = {}): () => void {
    if (wholeTree) this.#oldClients.delete(name);
    else this.#oldClients.add(name);
    const left = this.#ownership.processes.connected(name, ask);
    void this.#ownership.awaitCreation(name);
    return () => {
      if (left() && this.#ownership.processes.isAwaited(name)) void this.#takeAlone(name);
    };
  }

  /** Takes a replica whose process has gone. If that reconnects, the replica is requested again. */
  async #takeAlone(name: string): Promise<void> {
    try {
      await this.#hosted.inTurn(name, () => this.#ownership.take(name));
      this.#ownership.processes.settle(name);
    } catch (error) {
      if (!hasCode(error, 'instance.locked')) this.#ownership.processes.settle(name, error);
    }
  }

  /**
   * Serves a replica at the request of its process, which owned it but does not have it open.
   * @returns where the storage is
   */
  serve(registration: Registration): Promise<InstanceUris> {
    const name = replicaText(registration.replica);
    return this.#hosted.inTurn(name, async () => {
      await this.#hosted.add(registration);
      const { store, families } = this.#ownership.handsOf(name);
      if (registration.create && (await this.#ownership.isUncreated(name))) {
        const uris = (await knownLocation(store)) ?? registration.uris();
        await (await families.open(uris, 'create', { files: store.files })).close();
        this.#ownership.uncreated.delete(name);
      }
      await this.#ownership.take(name);
      const record = await store.read();
      return record?.primary.uris ?? registration.uris();
    });
  }

  /**
   * Takes the replica over, and begins a session. It is called when the process has closed its
   * storage.
   * @throws why that failed; the process then remains the owner
   */
  async take(name: string, opener: SessionOpener): Promise<OpenedSession> {
    try {
      // It may have saved another snapshot since it was asked.
      await this.#requireCarriedSnapshot(name);
      const checked = this.#ownership.checked.get(name);
      const how = { ...(checked && { checked }), opener: opener.opener };
      const served = await this.#hosted.inTurn(name, () => this.#ownership.take(name, how));
      const session = await served.open(opener);
      this.#ownership.processes.settle(name);
      return session;
    } catch (error) {
      this.#ownership.processes.settle(name, error);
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
    if (!this.#ownership.isWithProcess(name)) return;
    await this.#requireCarriedSnapshot(name);
    if (!isThere) {
      if (!(await this.#takeUnlessOpened(name))) await this.obtain(name, signal);
      return;
    }
    await this.#checkAhead(name);
    await this.#hosted.inTurn(name, async () => {
      if (this.#ownership.isWithProcess(name)) await this.#hosted.prepare(name);
    });
    try {
      await this.#ownership.processes.given(name, signal);
    } catch (error) {
      await this.#hosted.inTurn(name, async () => {
        if (!this.#ownership.isWithProcess(name)) return;
        this.#ownership.checked.delete(name);
        this.#hosted.refuse(name, withProcess(name));
        await leaveWithProcess(this.#ownership.handsOf(name));
      });
      throw error;
    }
  }

  /** Returns false if the process has opened the replica meanwhile, as after a hand-back. */
  #takeUnlessOpened(name: string): Promise<boolean> {
    return this.#hosted.inTurn(name, async () => {
      try {
        await this.#ownership.take(name);
        return true;
      } catch (error) {
        // A program that takes no locks will not hand over, so that refusal stands.
        if (hasCode(error, 'instance.locked') && (await this.#ownership.isLocked(name)))
          return false;
        throw error;
      }
    });
  }

  /**
   * Whether the replica's process runs. It may not have connected yet, because the storage host has
   * just started. A running process holds the lock.
   */
  async #isConnected(name: string, signal: AbortSignal): Promise<boolean> {
    while (
      !this.#ownership.processes.isConnected(name) &&
      (await this.#hosted.inTurn(name, () => this.#ownership.isLocked(name)))
    ) {
      await setTimeout(reconnectionMs, undefined, { signal });
    }
    return this.#ownership.processes.isConnected(name);
  }

  async #requireCarriedSnapshot(name: string): Promise<void> {
    if (!this.#ownership.isWithProcess(name)) return;
    await requireCarriedSnapshot(this.#ownership.handsOf(name), {
      wholeTree: !this.#oldClients.has(name),
    });
  }

  /** Checks in advance, so that at the handover the process waits only for the end of its log. */
  async #checkAhead(name: string): Promise<void> {
    const { files, directory } = this.#ownership.handsOf(name).store;
    const holder = await readHolder(files, directory.holder);
    if (holder === null) return;
    const checked = new Map<string, unknown>();
    const family = this.#families.familyOf(holder.uris);
    // Again for what was written meanwhile.
    for (let pass = 0; pass < passesAhead; pass += 1) {
      await family.checkAhead?.(holder.uris, { files, checked });
    }
    this.#ownership.checked.set(name, checked);
  }
}
