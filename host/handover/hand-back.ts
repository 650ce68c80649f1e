/**
 * Decides when a running process may take its storage back (CUT-10). The process waits for an offer
 * and then requests the storage itself, so no migration waits for it, and a restart of the storage
 * host forgets nothing. The transfer is the one that a starting process gets (handover.ts).
 */
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';

import { messageOf } from '../../core/errors.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { ProcessStatus } from '../proto/gen/storage_host_admin.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import { ServedReplica } from '../replicas/served-replica.ts';
import { canOpen, whyInUse, whyUnopenable } from './handover.ts';

/** The agent ends a migration in the record, and does not tell the storage host. */
const lookEveryMs = 250;
/** After the storage could not be prepared, which may have read a whole snapshot. */
const retryMs = 60_000;
/** braft reads the header of every entry when it opens its own log, and writes wait meanwhile. */
const maxScanned = { entries: 50_000n, mebibytes: 256 };

export interface AwaitedHandBack {
  /** The schemes and formats that the process can open. */
  readonly opens: readonly string[];
  readonly failure: string;
  readonly delayMs: number;
  readonly isGone: () => boolean;
}

export class HandBacks {
  readonly #hosted: HostedReplicas;
  readonly #families: FamilyRegistry;
  readonly #processes = new Map<string, ProcessStatus>();
  readonly #holds = new Set<{ readonly name: string }>();

  constructor(hosted: HostedReplicas, families: FamilyRegistry) {
    this.#hosted = hosted;
    this.#families = families;
  }

  processOf(name: string): ProcessStatus | undefined {
    return this.#processes.get(name);
  }

  /** Shows operators what a process can do, for as long as its call lasts. */
  async announcing<Result>(
    name: string,
    { opens, takesBack }: { readonly opens: readonly string[]; readonly takesBack: boolean },
    call: (status: ProcessStatus) => Promise<Result>,
  ): Promise<Result> {
    const known = this.#families.families.filter((family) => canOpen(family, opens));
    const status = { families: known.map((family) => family.name), takesBack, obstacle: '' };
    this.#processes.set(name, status);
    try {
      return await call(status);
    } finally {
      if (this.#processes.get(name) === status) this.#processes.delete(name);
    }
  }

  /** Prevents a hand-back during work that the record does not show yet. */
  async holding(name: string, work: () => Promise<void>): Promise<void> {
    const hold = { name };
    this.#holds.add(hold);
    try {
      // One may be in progress.
      await this.#hosted.inTurn(name, async () => {});
      await work();
    } finally {
      this.#holds.delete(hold);
    }
  }

  /** Why the replica stays with the storage host now; null if its process may have it. */
  async whyKept(
    name: string,
    { served, opens }: { served: ServedReplica; opens: readonly string[] },
  ): Promise<string | null> {
    const { primary, mirror } = served.mirror.sides;
    if (mirror !== null || [...this.#holds].some((hold) => hold.name === name)) {
      return 'it is being migrated';
    }
    const why = served.refusal?.message ?? whyUnopenable(this.#families, primary.uris, opens);
    return why ?? whyInUse((await served.status()).record);
  }

  /** Waits until the process may request its storage. @returns false if it has gone before */
  offer(name: string, { opens, failure, delayMs, isGone }: AwaitedHandBack): Promise<boolean> {
    return this.announcing(name, { opens, takesBack: true }, async (status) => {
      status.obstacle = failure;
      for (let waitMs = delayMs; !isGone(); waitMs -= lookEveryMs) {
        const served = this.#hosted.all.get(name);
        if (served instanceof ServedReplica) {
          if ((await this.whyKept(name, { served, opens })) !== null) {
            [status.obstacle, waitMs] = ['', 0];
          } else if (waitMs <= 0) {
            status.obstacle = await this.#prepare(served).catch(messageOf);
            if (status.obstacle === '') return true;
            waitMs = retryMs;
          }
        }
        await setTimeout(lookEveryMs, undefined, { ref: false });
      }
      return false;
    });
  }

  /** Does the slow work while writes continue. @returns the obstacle; empty without one */
  async #prepare(served: ServedReplica): Promise<string> {
    const { primary } = served.mirror.sides;
    const { inProcess } = this.#families.familyOf(primary.uris);
    if (inProcess !== undefined) {
      await requireIntactSnapshot(served);
      await served.mirror.inTurn(() => inProcess.flush(primary));
    } else if (await this.#isLong(served)) {
      return `opening more than ${maxScanned.entries} entries or ${maxScanned.mebibytes} MiB would pause writes for too long; take snapshots to shorten the log, or restart the node`;
    }
    return '';
  }

  async #isLong({ mirror, store: { files } }: ServedReplica): Promise<boolean> {
    const { primary } = mirror.sides;
    const { firstIndex, lastIndex } = primary.state();
    let bytes = 0;
    for (const log of ownPaths(this.#families, primary.uris).slice(0, 1)) {
      for (const name of await files.list(log))
        bytes += (await files.stat(join(log, name)))?.bytes ?? 0;
    }
    return lastIndex - firstIndex >= maxScanned.entries || bytes > maxScanned.mebibytes * 2 ** 20;
  }
}

/** Reads the snapshot before a conversion drops its checksums. @throws `data.corrupt` */
export async function requireIntactSnapshot(served: ServedReplica): Promise<void> {
  const reader = await served.latestSnapshot();
  if (reader === null) return;
  try {
    for (const { path } of reader.files) for await (const piece of reader.read(path)) void piece;
  } finally {
    await reader.close();
  }
}
