import { setImmediate } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';

import { describe, expect, test } from 'vitest';

import { ServedReplica } from '../../../host/replicas/served-replica.ts';
import type { PreparedSnapshot, SnapshotMeta, SnapshotWriter } from '../../../storage/contracts.ts';
import { batchOf } from '../../../storage/entry-batch.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { moves } from '../../../storage/testing/conformance-pairs.ts';
import { CrashFileLayer, type CrashOperation } from '../../../storage/testing/crash-file-layer.ts';
import { allowedStates } from '../../../storage/testing/crash-situations.ts';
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
import { FailingFiles } from '../support/failing-files.ts';
import { seed as firstSeed } from '../../setup/sampling.ts';
import { byNewLeader } from '../../storage/replication/legal-moves.ts';

const families = new FamilyRegistry([createLocalFamily({ maxSegmentBytes: 400 })]);
const lives = process.env['QUORUMSHIFT_LONG'] === '1' ? 200 : 3;
const timeoutMs = Math.max(timeLimits.journey, lives * 10_000);
const hostsInALife = 4;

/** Not of syncs: what a disk drops after one that failed shows at the next power loss only. */
const faults: readonly CrashOperation[] = ['write', 'create', 'rename', 'remove', 'mkdir'];
const disks = [
  /^\/data\/a/,
  /^\/data\/b/,
  /^\/state\/.*(binding|journal)/,
  /watermark/,
  /generation/,
];

/**
 * Retries `work` after failed system calls, for at most 50 attempts. A fault that was still pending
 * may hit work that has just begun.
 */
async function untilDone<Result>(work: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      const isFault = error instanceof Error && 'syscall' in error;
      if (attempt === 50 || !isFault) throw error;
    }
  }
}

/** One replica through disks that fail and machines that stop, while it is written and moved. */
class Life {
  readonly #random: SeededRandom;
  readonly #seed: number;
  #disk: CrashFileLayer;
  #failing: FailingFiles;
  #stopped = false;
  /** What was acknowledged; and what was given since and not answered. */
  model: StateModel = emptyModel;
  inFlight: ModelMutation | null = null;
  readonly done: string[] = [];

  constructor(seed: number) {
    this.#seed = seed;
    this.#random = seededRandom(seed);
    this.#disk = new CrashFileLayer(seed);
    this.#failing = new FailingFiles(this.#disk);
  }

  async run(): Promise<void> {
    for (let host = 1; host <= hostsInALife; host += 1) await this.#oneHost(host);
    this.#failing.refused = null;
    const served = await untilDone(() => this.#start());
    await untilDone(() => this.#open(served));
    await served.close();
  }

  #start(): Promise<ServedReplica> {
    return ServedReplica.start({
      files: slowFiles(this.#failing.layer, this.#random),
      families,
      stateDir: '/state',
      replica: { cluster: 'kv', member: 'n1' },
      uris: families.expand('local:///data/a'),
      create: true,
      policy: { onFailure: this.#seed % 2 === 0 ? 'detach' : 'fail', limitMs: null },
      fullValidationEverySeconds: 86_400,
      by: 'test',
      log: (line) => this.done.push(line.slice(0, 90)),
    });
  }

  async #oneHost(host: number): Promise<void> {
    this.#failing.refused = null;
    const served = await untilDone(() => this.#start());
    this.#stopped = false;
    const work = [this.#write(served), this.#move(served), this.#breakThings(served)];
    for (let turns = 20 + this.#random.below(120); turns > 0; turns -= 1) await setImmediate();
    this.#stopped = true;
    if (this.#random.below(3) > 0) {
      // The power goes: what is under way ends nowhere.
      const files = this.#disk;
      this.#disk = files.afterCrash(this.#seed * 100 + host);
      this.#failing = new FailingFiles(this.#disk);
      await Promise.all(work);
    } else {
      this.#failing.refused = null;
      await Promise.all(work);
      await served.close().catch(() => {});
    }
  }

  /** Opens, and takes what it is told for acknowledged, if it may be that. */
  async #open(served: ServedReplica): Promise<bigint> {
    const { epoch } = await served.open({ opener: '', resumes: 0n });
    const found = await dumpState(served.mirror.sides.primary);
    const allowed =
      this.inFlight === null ? [this.model] : allowedStates(this.model, this.inFlight);
    const index = allowed.findIndex((state) => isDeepStrictEqual(dumpModel(state), found));
    if (index < 0) expect(allowed.map(dumpModel)).toContainEqual(found);
    this.model = allowed[index] ?? this.model;
    this.inFlight = null;
    return epoch;
  }

  async #write(served: ServedReplica): Promise<void> {
    const disk = this.#disk;
    while (!this.#stopped) {
      let epoch: bigint;
      try {
        epoch = await this.#open(served);
      } catch (error) {
        if (error instanceof Error && error.name === 'AssertionError') throw error;
        await setImmediate();
        continue;
      }
      try {
        for (;;) {
          if (this.#stopped || disk.crashed) return;
          await this.#writeOne(served, epoch);
          await setImmediate();
          if (this.#random.below(9) === 0) await served.advanceWatermark().catch(() => {});
        }
      } catch (error) {
        this.done.push(String(error).slice(0, 90));
        // The simulated disk never yields to the event loop, on which the end of a fault depends.
        await setImmediate();
      }
    }
  }

  async #writeOne(served: ServedReplica, epoch: bigint): Promise<void> {
    const mutation = this.#mutation();
    const { snapshot, entries, ...rest } = mutation;
    let writer: SnapshotWriter | null = null;
    const begin = async (meta: SnapshotMeta) => (writer = await served.beginSnapshot(epoch, meta));
    let prepared: PreparedSnapshot | undefined;
    try {
      prepared = snapshot && (await prepareSnapshot({ snapshots: { begin } }, snapshot));
    } catch (error) {
      await (writer as SnapshotWriter | null)?.abort().catch(() => {});
      throw error;
    }
    this.inFlight = mutation;
    await served.apply(epoch, {
      ...rest,
      ...(prepared && { snapshot: prepared }),
      ...(entries && { entries: { after: entries.after, batches: [batchOf(entries.list)] } }),
    });
    this.model = applyToModel(this.model, mutation);
    this.inFlight = null;
  }

  #mutation(): ModelMutation {
    const append = moves['append of several entries'](this.model);
    if (this.model.entries.length > 60) {
      return moves['prefix truncation in the middle'](this.model);
    }
    if (this.#random.below(10) < 6) return append;
    const all = Object.values(moves);
    const mutation: ModelMutation = all[this.#random.below(all.length)]?.(this.model) ?? append;
    const isLegal = mutation.reset === undefined || mutation.reset >= 1n;
    return isLegal ? byNewLeader(this.model, mutation) : append;
  }

  /** Tries random steps that migrate the replica back and forth, until the run stops. */
  async #move(served: ServedReplica): Promise<void> {
    const { mirror } = served;
    const steps = [
      async () => {
        const { uris } = mirror.sides.primary;
        const b = families.expand('local:///data/b');
        await mirror.begin(uris.log === b.log ? families.expand('local:///data/a') : b);
        await mirror.bootstrap();
      },
      () => mirror.prove(),
      () => mirror.cutOver(),
      () => mirror.drop(),
    ];
    while (!this.#stopped) {
      const which = this.#random.below(15) === 0 ? 3 : this.#random.below(3);
      await mirror
        .inTurn(async () => steps[which]?.())
        .then(
          () => this.done.push(`step ${which}`),
          (error: unknown) => this.done.push(`step ${which}: ${String(error).slice(0, 200)}`),
        );
      await setImmediate();
    }
  }

  async #breakThings(_served: ServedReplica): Promise<void> {
    while (!this.#stopped) {
      for (let turns = this.#random.below(60); turns > 0; turns -= 1) await setImmediate();
      const kind = this.#random.below(3);
      if (kind === 0) {
        const operation = faults[this.#random.below(faults.length)] ?? 'write';
        this.#disk.failAt({ operation, code: 'EIO', nth: 1 + this.#random.below(12) });
      } else if (kind === 1) {
        this.#failing.refused = disks[this.#random.below(disks.length)] ?? null;
        for (let turns = this.#random.below(20); turns > 0; turns -= 1) await setImmediate();
        this.#failing.refused = null;
      }
    }
  }
}

describe('a live replica whose disks fail and whose machine stops', () => {
  test(
    `${lives} seeds from seed ${firstSeed}: all that was acknowledged is there whenever it opens, and nothing but what was in flight besides [I1] [I2] [I3] [I4] [I19] [DUAL-4] [DUAL-8] [CUT-2]`,
    async () => {
      for (let seed = firstSeed; seed < firstSeed + lives; seed += 1) {
        const life = new Life(seed);
        try {
          await life.run();
        } catch (cause) {
          throw new Error(`seed ${seed}: ${String(cause)}\n${life.done.slice(-30).join('\n')}`, {
            cause,
          });
        }
      }
    },
    timeoutMs,
  );
});

test('a log that its own client has emptied is not taken for the work of another process', async () => {
  const life = new Life(568_179);
  await life.run();
  expect(life.done.join()).not.toContain('another process has written');
});

test('a replica whose watermark cannot be written for a while continues afterwards', async () => {
  const life = new Life(611_739);
  await life.run();
  expect(life.done.join()).toContain('watermark.tmp');
});
