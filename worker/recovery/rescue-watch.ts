/** An installed agent rescues a node whose workflow has been silent for too long (AVAIL-6). */
import { setTimeout as delay } from 'node:timers/promises';

import type { AgentContext } from '../../activities/agent-context.ts';
import { readContact } from '../../activities/control/keep-alive.ts';
import { messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { isInTransition } from '../../core/phases.ts';
import { readControl } from '../../storage/binding/record/control-file.ts';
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
    const watched = await watchedState(store);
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

/** Null unless the node may need a rescue, and both the policy and the operators allow one. */
async function watchedState(
  store: RecordStore,
): Promise<{ sign: string; patienceMs: number } | null> {
  // `doctor` reports a record that cannot be read.
  const record = await store.read().catch(() => null);
  if (record?.migration == null) return null;
  const { id, input, phase } = record.migration;
  const { rescueAfterSeconds } = input.policy;
  if (rescueAfterSeconds === undefined || !isInTransition(phase)) return null;
  // An unreadable file holds no request that could be obeyed, and must not keep the node down.
  const contact = await readContact(store, id).catch(() => null);
  const control = await readControl(store.files, store.directory).catch(() => null);
  const isPaused = control?.paused === true && control.order.lease === record.lease;
  if (contact?.holds === true || isPaused) return null;
  // The attempt does not count, because Temporal retries a step without its workflow.
  const sign = [record.lease, record.token.step, contact?.id].join();
  return { sign, patienceMs: rescueAfterSeconds * 1000 };
}
