/**
 * Batches the replicas that get their first record while the storage host runs. Each must check,
 * under a machine-wide lock and after all records were read, that no record names its paths. A Raft
 * process with many groups registers them all at once, so waiting replicas share one read.
 */
import {
  NamedPlaces,
  namingAlone,
  type WhereRecordsAre,
} from '../../storage/binding/record/named-instances.ts';
import { parallelWithTimeout, type Patience } from './parallel-with-timeout.ts';

interface Naming {
  /** Does not reject. */
  readonly run: (named: NamedPlaces) => Promise<void>;
  /** It cannot be run. */
  readonly reject: (reason: unknown) => void;
}

export class NamingBatches {
  readonly #where: WhereRecordsAre;
  readonly #patience: Patience;
  readonly #waiting: Naming[] = [];
  #isRunning = false;

  constructor(where: WhereRecordsAre, patience: Patience) {
    this.#where = where;
    this.#patience = patience;
  }

  /**
   * @throws what `naming` throws; `instance.locked` if another process holds the lock for too long
   */
  run<Result>(naming: (named: NamedPlaces) => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ run: (named) => naming(named).then(resolve, reject), reject });
      if (!this.#isRunning) void this.#runAll();
    });
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.length > 0) {
      try {
        await namingAlone(this.#where.files, this.#where.stateDir, () => this.#runWaiting());
      } catch (error) {
        for (const { reject } of this.#waiting.splice(0)) reject(error);
      }
    }
    this.#isRunning = false;
  }

  async #runWaiting(): Promise<void> {
    const named = await NamedPlaces.read(this.#where);
    const batch = this.#waiting.splice(0);
    const late = await parallelWithTimeout(batch, this.#patience, ({ run }) => run(named));
    // Until they have ended no other process may name anything.
    await Promise.all(late.values());
  }
}
