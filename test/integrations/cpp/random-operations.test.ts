import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { seededRandom, type SeededRandom } from '../../../storage/testing/seeded-random.ts';
import { makeHostPlace, startHost } from '../../host/support/host-process.ts';
import { isLong } from '../../setup/long.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms, type Flavour } from './cpp-programs.ts';
import { repeatedly } from './repeatedly.ts';
import { StoreDriver } from './store-driver.ts';
import { seed } from '../../setup/sampling.ts';

const flavours: readonly Flavour[] = isLong ? ['plain', 'address', 'thread'] : ['plain'];
const firstTerm = 1000;
const operations = isLong ? 400 : 100;

/** A log, and the same operations on a store. */
class ModelLog {
  #first = 1;
  #terms: number[] = [];
  #term = 1;
  /** Of the snapshot, which always ends before the first entry; 0: there is none. */
  #snapshotTerm = 0;
  readonly #driver: StoreDriver;
  readonly #random: SeededRandom;
  readonly #directory: string;

  constructor(parts: { driver: StoreDriver; random: SeededRandom; directory: string }) {
    this.#driver = parts.driver;
    this.#random = parts.random;
    this.#directory = parts.directory;
  }

  get last(): number {
    return this.#first + this.#terms.length - 1;
  }

  /** One operation, on both. */
  async next(): Promise<void> {
    const kind = this.#random.below(20);
    if (this.#random.below(10) === 0) this.#term += 1;
    if (kind < 10) await this.#append('append', this.last + 1);
    else if (kind < 12) await this.#append('replace', this.#anywhere());
    else if (kind < 13) await this.#truncateSuffix(this.#anywhere() - 1);
    else if (kind < 14) await this.#truncatePrefix(this.#anywhere());
    else if (kind < 15) await this.#reset(this.last + 10);
    else await this.check(this.#anywhere());
  }

  /** What the store reads from an index to the end. */
  async check(from = this.#first): Promise<void> {
    const { last } = this;
    const terms = this.#terms.slice(from - this.#first);
    const expected = terms.map((term, i) => `${from + i}:${term}:2:usual`).join(' ');
    expect(await this.#driver.ok('range', 's')).toBe(`${this.#first}..${last}`);
    expect(await this.#driver.ok('read', 's', from, last)).toBe(expected);
    const lastTerm = this.#terms.at(-1) ?? this.#snapshotTerm;
    expect(await this.#driver.ok('term', 's', last)).toBe(String(lastTerm));
  }

  /** Within the log, or just behind it. */
  #anywhere(): number {
    return this.#first + this.#random.below(this.#terms.length + 1);
  }

  async #append(command: 'append' | 'replace', first: number): Promise<void> {
    const count = 1 + this.#random.below(20);
    const bytes = this.#random.below(10) === 0 ? 300_000 : 100;
    await this.#driver.ok(command, 's', first, first + count - 1, this.#term, bytes, 2);
    this.#terms.length = first - this.#first;
    for (let i = 0; i < count; i += 1) this.#terms.push(this.#term);
  }

  async #truncateSuffix(lastKept: number): Promise<void> {
    await this.#driver.ok('truncate-suffix', 's', lastKept);
    this.#terms.length = lastKept - this.#first + 1;
  }

  async #truncatePrefix(firstKept: number): Promise<void> {
    if (firstKept === this.#first) return;
    const dropped = this.#terms.splice(0, firstKept - this.#first);
    await this.#writeSnapshot(firstKept - 1, dropped.at(-1) ?? 0);
    await this.#driver.ok('truncate-prefix', 's', firstKept);
    this.#first = firstKept;
  }

  /** As after a snapshot of the leader. */
  async #reset(next: number): Promise<void> {
    await this.#writeSnapshot(next - 1, this.#term);
    await this.#driver.ok('reset', 's', next);
    this.#terms = [];
    this.#first = next;
  }

  async #writeSnapshot(last: number, term: number): Promise<void> {
    await this.#driver.ok('write-snapshot', 's', last, term, this.#directory, 'state');
    this.#snapshotTerm = term;
  }
}

describe.skipIf(missing('cpp'))(`random operations (seed ${seed})`, () => {
  test.each(flavours)(
    '%s: log, votes and readers at once come to what a model says, through kills, restarts and pauses of the host',
    async (flavour) => {
      await cppPrograms(flavour);
      const place = await makeHostPlace({ n1: 'rocksdb' });
      let host = await startHost(place);
      onTestFinished(() => host.end('SIGTERM'));
      const driver = await StoreDriver.start(flavour);
      const { socket } = place;
      expect(await driver.open('s', { socket, member: 'n1', recentBytes: 500_000 })).toBe('ok');
      const directory = await mkdtemp(join(tmpdir(), 'quorumshift-cpp-'));
      await writeFile(join(directory, 'state'), Buffer.alloc(1_000_000, 's'));

      const random = seededRandom(seed);
      const log = new ModelLog({ driver, random, directory });
      // Above those of the entries: no node could start on another state.
      await driver.ok('vote', 's', firstTerm, 'a');
      const votes = repeatedly((round) => driver.ok('vote', 's', firstTerm + round, 'a'));
      // What it finds changes meanwhile.
      const reader = repeatedly((round) => driver.ask('entry', 's', log.last - (round % 50)));
      for (let i = 0; i < operations; i += 1) {
        const operation = log.next();
        const event = random.below(60);
        if (event < 10) {
          host.child.kill('SIGSTOP');
          host.child.kill('SIGCONT');
        } else if (event < 12) {
          await host.end(event === 10 ? 'SIGTERM' : 'SIGKILL');
          host = await startHost(place);
        }
        await operation;
      }
      await reader();
      const term = await votes();
      expect(await driver.open('s', { socket, member: 'n1' })).toBe('ok');
      await log.check();
      expect(await driver.ok('metadata', 's')).toBe(`${firstTerm + term - 1}:a`);
    },
    buildMs * 2,
  );
});
