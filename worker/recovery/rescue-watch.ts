/** An installed agent rescues a node whose workflow has been silent for too long (AVAIL-6). */
import { setTimeout as delay } from 'node:timers/promises';

import type { AgentContext } from '../../activities/agent-context.ts';
import { hasCode, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { firstRepeatMs, nextRepeatMs } from '../../core/migration/rescue.ts';
import { recoveryOf } from '../../storage/binding/migration/operator-recovery.ts';
import {
  awaitedRescue,
  writeFailure,
  type FailedAttempt,
} from '../../storage/binding/migration/rescue-terms.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { announceLocalPause } from '../agent/crash-counter.ts';

const lookEveryMs = 10_000;

interface Silence {
  /** The silence lasts for as long as the replica has this sign. */
  readonly sign: string;
  readonly dueMs: number;
  /** The wait after the next attempt, if that fails (AVAIL-7). */
  readonly repeatMs: number;
  readonly failed: FailedAttempt | null;
}

/** Runs until the process ends. The next agent continues a rescue that this one leaves. */
export async function watchForSilence(context: AgentContext): Promise<never> {
  const watch = new RescueWatch(context);
  const report = (error: unknown) => context.log(`no node can be rescued: ${messageOf(error)}`);
  await announceLocalPause(context.config.stateDir).catch((error: unknown) =>
    context.log(`"pause --local" may be refused: ${messageOf(error)}`),
  );
  for (; ; await delay(lookEveryMs, undefined, { ref: false })) {
    // One slow start must not delay the rescue of another node.
    watch.look(performance.now()).catch(report);
  }
}

export class RescueWatch {
  readonly #context: AgentContext;
  readonly #silences = new Map<string, Silence>();
  readonly #busy = new Set<string>();
  /** The time of the last look. The looks continue during a rescue. */
  #latestMs = 0;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  /** Resolves when the rescues that it has begun are over. @param nowMs of a monotonic clock */
  async look(nowMs: number): Promise<void> {
    const { files, config, log } = this.#context;
    this.#latestMs = nowMs;
    const lookAt = async (store: RecordStore) => {
      const name = replicaText(store.replica);
      if (this.#busy.has(name)) return;
      this.#busy.add(name);
      await this.#rescueIfDue(store, nowMs).catch((error: unknown) => {
        log(`${name} could not be brought back: ${messageOf(error)}`, { replica: name }, 'error');
      });
      this.#busy.delete(name);
    };
    await Promise.all((await knownReplicas(files, config.stateDir)).map(lookAt));
  }

  async #rescueIfDue(store: RecordStore, nowMs: number): Promise<void> {
    const name = replicaText(store.replica);
    const awaited = await awaitedRescue(store);
    if (awaited === null) return void this.#silences.delete(name);
    const { sign, patienceMs, failed } = awaited;
    const known = this.#silences.get(name);
    if (known?.sign !== sign) {
      const dueMs = nowMs + (failed === null ? patienceMs : firstRepeatMs);
      return void this.#silences.set(name, { sign, dueMs, repeatMs: firstRepeatMs, failed });
    }
    if (nowMs < known.dueMs) return;
    this.#silences.delete(name);
    const record = await store.read();
    // An operator's recovery may take longer than the patience.
    if (record === null || (await recoveryOf(store, record))?.isRunning === true) return;
    await this.#rescue(store, known);
  }

  async #rescue(store: RecordStore, known: Silence): Promise<void> {
    const { replica } = store;
    const { failedAttempt, rescueReplica } = await import('./rescue.ts');
    const repeat = (sign: string, failed: FailedAttempt): void =>
      void this.#silences.set(replicaText(replica), {
        sign,
        dueMs: this.#latestMs + known.repeatMs,
        repeatMs: nextRepeatMs(known.repeatMs),
        failed,
      });
    const isAllowed = async (): Promise<boolean> => (await awaitedRescue(store)) !== null;
    try {
      await rescueReplica(this.#context, replica, { failed: known.failed, isAllowed });
      if (known.failed !== null) repeat(known.sign, known.failed);
    } catch (thrown) {
      // It has not failed if somebody has held it, or has taken the replica.
      const awaited = hasCode(thrown, 'record.superseded') ? null : await awaitedRescue(store);
      if (awaited === null) throw thrown;
      const failed = await failedAttempt(this.#context, {
        replica,
        thrown,
        previous: known.failed,
      });
      repeat(awaited.sign, failed);
      // Only the status and the next agent need the file, and the disk may be full.
      await writeFailure(store, awaited.sign, failed).catch(() => {});
      throw thrown;
    }
  }
}
