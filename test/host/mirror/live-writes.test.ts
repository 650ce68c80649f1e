import { setImmediate } from 'node:timers/promises';

import { describe, expect, test } from 'vitest';

import { hasCode } from '../../../core/errors.ts';
import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { digestInstance } from '../../../storage/equivalence/state-digest.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { moves } from '../../../storage/testing/conformance-pairs.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { seededRandom, type SeededRandom } from '../../../storage/testing/seeded-random.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import {
  applyToModel,
  dumpModel,
  emptyModel,
  prepareSnapshot,
  type ModelMutation,
  type StateModel,
} from '../../../storage/testing/state-model.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { slowFiles } from '../../storage/replication/slow-files.ts';
import { seed as firstSeed } from '../../setup/sampling.ts';
import { byNewLeader } from '../../storage/replication/legal-moves.ts';

const families = new FamilyRegistry([createLocalFamily({ maxSegmentBytes: 400 })]);
const lives = process.env['QUORUMSHIFT_LONG'] === '1' ? 200 : 8;
const timeoutMs = Math.max(timeLimits.journey, lives * 10_000);
const cutovers = 4;
const restlessTries = 5;
const restingTurns = 50;

/** Legal mutations, one after the other, until it is told to stop. */
class Writer {
  readonly #served: ServedReplica;
  readonly #random: SeededRandom;
  #stopped = false;
  #hasFailed = false;
  model: StateModel = emptyModel;
  writes = 0;
  /** It only appends, and rests after each, as a node does most of the time. */
  isCalm = false;
  /** It only replaces the last entries, which overtakes every copy. */
  isRewriting = false;

  constructor(served: ServedReplica, random: SeededRandom) {
    this.#served = served;
    this.#random = random;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Resolves after this many writes more. */
  async wrote(more: number): Promise<void> {
    const wanted = this.writes + more;
    while (this.writes < wanted && !this.#hasFailed) await setImmediate();
  }

  async run(): Promise<void> {
    try {
      await this.#write();
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }

  async #write(): Promise<void> {
    const { epoch } = await this.#served.open({ opener: '', resumes: 0n });
    while (!this.#stopped) {
      const mutation = this.#move();
      const { snapshot, entries, ...rest } = mutation;
      const prepared =
        snapshot &&
        (await prepareSnapshot(
          { snapshots: { begin: (meta) => this.#served.beginSnapshot(epoch, meta) } },
          snapshot,
        ));
      await this.#served.apply(epoch, {
        ...rest,
        ...(prepared && { snapshot: prepared }),
        ...(entries && { entries: { after: entries.after, batches: [batchOf(entries.list)] } }),
      });
      this.model = applyToModel(this.model, mutation);
      this.writes += 1;
      // The file layer answers within the same turn: others must have theirs.
      const turns = this.isCalm ? restingTurns : Number(this.#random.below(5) === 0);
      for (let turn = 0; turn < turns; turn += 1) await setImmediate();
    }
  }

  /** Returns a mutation that replaces the last entries with new ones, as a new leader does. */
  #replaceTail(): ModelMutation {
    const { entries, firstIndex, meta } = this.model;
    const lastKept = firstIndex + BigInt(entries.length) - 3n;
    const term = meta.term + 1n;
    const list = entriesOf(lastKept + 1n, lastKept + 2n, term);
    return { truncate: { lastKept }, entries: { after: lastKept, list }, meta: { term } };
  }

  /** Chooses the next mutation. As in a real log, most are appends, but any kind can occur. */
  #move(): ModelMutation {
    const append = moves['append of several entries'](this.model);
    if (this.isRewriting && this.model.entries.length >= 3) return this.#replaceTail();
    const kind = this.isCalm ? 0 : this.#random.below(100);
    if (kind < 90 || this.model.entries.length < 3) return append;
    if (kind < 96) return this.#replaceTail();
    const all = Object.values(moves);
    const mutation: ModelMutation = all[this.#random.below(all.length)]?.(this.model) ?? append;
    if (mutation.reset !== undefined && mutation.reset < 1n) return append;
    // A node cuts its log only up to a snapshot that it has.
    const next = applyToModel(this.model, mutation);
    const follows = next.firstIndex <= (next.snapshot?.meta.lastIncludedIndex ?? 0n) + 1n;
    return follows ? byNewLeader(this.model, mutation) : append;
  }
}

/**
 * Asks again while the writing overtakes the cut; a writer that never rests must calm down.
 * @returns the number of tries
 */
async function untilTaken(writer: Writer, ask: () => Promise<void>): Promise<number> {
  for (let tries = 1; ; tries += 1) {
    writer.isCalm = tries > restlessTries;
    try {
      await ask();
      writer.isCalm = false;
      return tries;
    } catch (error) {
      if (!hasCode(error, 'mirror.overtaken') && !hasCode(error, 'proof.stale')) throw error;
    }
  }
}

async function life(
  seed: number,
  { overtakes = false } = {},
): Promise<{ writes: number; copies: number }> {
  const random = seededRandom(seed);
  const files = slowFiles(new CrashFileLayer(seed), random, { reads: true });
  const served = await ServedReplica.start({
    files,
    families,
    stateDir: '/state',
    replica: { cluster: 'kv', member: 'n1' },
    uris: families.expand('local:///data/a'),
    create: true,
    policy: { onFailure: 'fail', limitMs: null },
    fullValidationEverySeconds: 86_400,
    by: 'test',
    log: () => {},
  });
  const writer = new Writer(served, random);
  const writing = writer.run();
  // Seen where it is waited for.
  writing.catch(() => {});
  await writer.wrote(20 + random.below(60));
  await served.mirror.begin(families.expand('local:///data/b'));
  writer.isRewriting = overtakes;
  const copies = await untilTaken(writer, () =>
    served.mirror.bootstrap().finally(() => void (writer.isRewriting = false)),
  );
  for (let cutover = 1; cutover <= cutovers; cutover += 1) {
    await untilTaken(writer, async () => {
      await served.mirror.prove();
      await writer.wrote(random.below(4));
      await served.mirror.cutOver();
    });
  }
  writer.stop();
  await writing;
  const { primary, mirror } = served.mirror.sides;
  expect(await dumpState(primary)).toEqual(dumpModel(writer.model));
  expect(mirror && (await digestInstance(mirror)).root).toBe((await digestInstance(primary)).root);
  await served.close();
  return { writes: writer.writes, copies };
}

describe('a live migration while a client writes without a pause', () => {
  test(
    `${lives} seeds from seed ${firstSeed}, each with ${cutovers} cutovers: no write fails, both sides end equal to what was written [DUAL-3] [DUAL-9] [EQ-5] [CUT-4] [I9]`,
    async () => {
      for (let seed = firstSeed; seed < firstSeed + lives; seed += 1) {
        try {
          expect((await life(seed)).writes).toBeGreaterThan(20);
        } catch (cause) {
          throw new Error(`seed ${seed}: ${String(cause)}`, { cause });
        }
      }
    },
    timeoutMs,
  );
});

test('a copy that was overtaken ten times succeeds when it is repeated [DUAL-3]', async () => {
  expect((await life(1, { overtakes: true })).copies).toBeGreaterThan(1);
});
