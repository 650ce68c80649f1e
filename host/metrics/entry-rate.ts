/** The number of entries per second that a replica has recently received. */

/** The number of samples kept. At one per second, the rate covers ten seconds. */
const kept = 11;

interface Sample {
  readonly atMs: number;
  readonly entries: bigint;
}

export class EntryRate {
  #samples: Sample[] = [];

  /** @param entries the total so far, which decreases if the store was reopened */
  note(entries: bigint, atMs = performance.now()): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && entries < last.entries) this.#samples = [];
    this.#samples = [...this.#samples, { atMs, entries }].slice(-kept);
  }

  /** Entries per second; 0 before there are two samples. */
  get perSecond(): number {
    const [first] = this.#samples;
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined || last.atMs <= first.atMs) return 0;
    return (Number(last.entries - first.entries) * 1000) / (last.atMs - first.atMs);
  }
}
