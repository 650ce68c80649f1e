/**
 * Replicas whose processes open their storage themselves, and hand it over to the storage host for
 * a migration (handover.ts). A process stays connected as long as it lives, so that the storage
 * host can request the handover.
 */

import { hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import { followLocation, type Locating } from '../replicas/registered-location.ts';
import type { Registration } from '../replicas/registration.ts';
import type { OpenedSession, SessionOpener } from '../replicas/served-replica.ts';
import type { HandBacks } from './hand-back.ts';
import { by, Ownership } from './ownership.ts';
import { HandoverToHost } from './to-host.ts';
import { HandoverToProcess, type Kept } from './to-process.ts';

export type { Kept };

export class ProcessReplicas {
  readonly handBacks: HandBacks;
  readonly #hosted: HostedReplicas;
  readonly #families: FamilyRegistry;
  readonly #log: Log;
  readonly #ownership: Ownership;
  readonly #toHost: HandoverToHost;
  readonly #toProcess: HandoverToProcess;

  constructor(hosted: HostedReplicas, { families, log }: { families: FamilyRegistry; log: Log }) {
    this.#hosted = hosted;
    this.#families = families;
    this.#log = log;
    this.#ownership = new Ownership(hosted, { families, log });
    this.#toHost = new HandoverToHost(hosted, this.#ownership, families);
    this.#toProcess = new HandoverToProcess(hosted, this.#ownership, { families, log });
    this.handBacks = this.#toProcess.handBacks;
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

  keep(
    registration: Registration,
    schemes: readonly string[],
    how?: { isOpen?: boolean | undefined },
  ): Promise<Kept> {
    return this.#toProcess.keep(registration, schemes, how);
  }

  handBack(name: string, session: { epoch: bigint; opens: readonly string[] }): Promise<void> {
    return this.#toProcess.handBack(name, session);
  }

  release(name: string, operator: string): Promise<InstanceUris> {
    return this.#toProcess.release(name, operator);
  }

  connected(
    name: string,
    ask: () => void,
    client?: { wholeTree?: boolean | undefined },
  ): () => void {
    return this.#toHost.connected(name, ask, client);
  }

  serve(registration: Registration): Promise<InstanceUris> {
    return this.#toHost.serve(registration);
  }

  take(name: string, opener: SessionOpener): Promise<OpenedSession> {
    return this.#toHost.take(name, opener);
  }

  obtain(name: string, signal: AbortSignal): Promise<void> {
    return this.#toHost.obtain(name, signal);
  }

  /** Notes that the process will hand over later. @returns whether any caller is waiting */
  postpone(name: string, reason: string): boolean {
    return this.#ownership.processes.postpone(name, reason);
  }
}
