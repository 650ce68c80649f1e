/** An installed agent rescues a node whose workflow has been silent for too long (AVAIL-6). */
import { setTimeout as delay } from 'node:timers/promises';

import type { AgentContext } from '../../activities/agent-context.ts';
import { awaitedRescue } from '../../activities/control/keep-alive.ts';
import { messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';

const lookEveryMs = 10_000;
/** The wait after a failed rescue doubles up to this many times. */
const mostDoublings = 3;

interface Silence {
  /** Changes when the workflow calls, or when anybody begins a step. */
  readonly sign: string;
  readonly sinceMs: number;
  readonly failures: number;
}

/** Runs until the process ends. The next agent continues a rescue that this one leaves. */
export async function watchForSilence(context: AgentContext): Promise<never> {
  const watch = new RescueWatch(context);
  const report = (error: unknown) => context.log(`no node can be rescued: ${messageOf(error)}`);
  for (; ; await delay(lookEveryMs, undefined, { ref: false })) {
    // One slow start must not delay the rescue of another node.
    watch.look(performance.now()).catch(report);
  }
}

export class RescueWatch {
  readonly #context: AgentContext;
  readonly #silences = new Map<string, Silence>();
  readonly #busy = new Set<string>();

  constructor(context: AgentContext) {
    this.#context = context;
  }

  /** Resolves when the rescues that it has begun are over. @param nowMs of a monotonic clock */
  async look(nowMs: number): Promise<void> {
    const { files, config, log } = this.#context;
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
    const watched = await awaitedRescue(store);
    if (watched === null) return void this.#silences.delete(name);
    const { sign, patienceMs } = watched;
    const known = this.#silences.get(name);
    const failures = known?.failures ?? 0;
    if (known?.sign !== sign)
      return void this.#silences.set(name, { sign, sinceMs: nowMs, failures });
    if (nowMs < known.sinceMs + patienceMs * 2 ** Math.min(failures, mostDoublings)) return;
    this.#silences.set(name, { sign, sinceMs: nowMs, failures: failures + 1 });
    const { rescueReplica } = await import('./rescue.ts');
    await rescueReplica(this.#context, store.replica);
    this.#silences.delete(name);
  }
}
