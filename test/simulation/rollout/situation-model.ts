/** Compares what a status says with the nodes, and with the operator's requests (OPS-16). */
import { situationTexts } from '../../../core/situation/sentences.ts';
import type { Situation } from '../../../core/situation/situation.ts';
import type { Server } from '../temporal/server.ts';
import type { ControlPlane } from './control-plane.ts';
import type { RaftNode } from './raft-group.ts';
import type { Resuming } from './resuming.ts';

/** A request reaches the store and every parent within this time, even with slow messages. */
const newsMs = 120_000;

export class SituationModel {
  /** While a node's agent is down, a status can only repeat the node's last report. */
  isAgentDown = (_node: RaftNode): boolean => false;
  readonly #server: Server;
  readonly #control: ControlPlane;
  readonly #read: () => Promise<Situation | null>;
  readonly #rootId: string;
  /** The holds that were stored, and that nobody has asked to lift. */
  readonly #standing = new Set<string>();
  /** By run, the time of its last pause, stop or resume, until its hold is certainly lifted. */
  readonly #requested = new Map<string, number>();
  /** The time of the last request or fault. A status may lag behind it. */
  #changedMs = 0;
  /** An operator has taken a part out of the rollout, or rolls it back, which lifts pauses. */
  #isSteered = false;

  constructor(
    server: Server,
    given: { control: ControlPlane; resuming: Resuming; rootId: string },
  ) {
    this.#server = server;
    this.#control = given.control;
    this.#rootId = given.rootId;
    this.#read = () => given.resuming.situation(given.rootId);
  }

  requested(workflowId: string, action: string): void {
    const { world } = this.#server;
    const atMs = (this.#changedMs = world.nowMs);
    this.#isSteered ||= action === 'skip' || action === 'rollback';
    if (!['pause', 'stop', 'resume'].includes(action)) return;
    this.#standing.delete(workflowId);
    if (action !== 'resume' || this.#requested.has(workflowId))
      this.#requested.set(workflowId, atMs);
    const run = this.#server.runOf(workflowId);
    world.after(30_000, () => {
      const isStored = run?.closing === null && this.#isStoreUpSince(atMs);
      if (
        !isStored ||
        this.#requested.get(workflowId) !== atMs ||
        workflowId.startsWith('replica/')
      )
        return;
      if (action === 'resume') this.#requested.delete(workflowId);
      else this.#standing.add(workflowId);
    });
  }

  /** Reads the status at once, and again when every report has arrived. */
  afterFault(): void {
    const { world } = this.#server;
    this.#changedMs = world.nowMs;
    for (const delayMs of [1, newsMs + 45_000]) world.after(delayMs, () => void this.#check());
  }

  #isStoreUpSince(atMs: number): boolean {
    return (
      atMs > Math.max(this.#control.storeDownUntilMs, this.#control.losesAnswersUntilMs) + newsMs
    );
  }

  async #check(): Promise<void> {
    const { world, starts } = this.#server;
    const beganMs = world.nowMs;
    const isInterrupted = !this.#server.isRunning(this.#rootId);
    const wasStopped = new Set([...world.nodes.values()].filter((one) => one.isStopped));
    const situation = await this.#read();
    const isCalm = this.#changedMs < beganMs - (isInterrupted ? 0 : newsMs);
    if (situation === null || !isCalm || starts !== this.#server.starts) return;
    world.reached.add(
      `the status of ${isInterrupted ? 'an interrupted' : 'a running'} rollout is judged`,
    );
    const wrong = (rule: string, name: string): void =>
      world.violate(rule, `${name}: ${situationTexts(situation).join('; ')}`);
    const { down, unchecked, holds, store } = situation;
    const isWhole = store === null && this.#isStoreUpSince(beganMs) && !this.#isSteered;
    const isHeld = this.#standing.has(this.#rootId);
    for (const node of world.nodes.values()) {
      const { name, cluster, stoppedMs, isStopped } = node;
      const hasServed = !wasStopped.has(node) && stoppedMs < beganMs;
      if (
        down.includes(name) &&
        hasServed &&
        !this.isAgentDown(node) &&
        beganMs > Math.max(node.downUntilMs, node.lagsUntilMs) + newsMs
      )
        wrong('a node that serves is shown as down', name);
      const isKeptDown = isStopped && stoppedMs < beganMs - (isInterrupted ? 10_000 : newsMs);
      const isNamed = [...down, ...unchecked].some(
        (one) => one === name || one === `cluster ${cluster}`,
      );
      if (isKeptDown && isWhole && (isInterrupted || isHeld) && !isNamed)
        wrong('a status hides that a node is down', name);
    }
    const shown = holds.flatMap(({ kind, subject }) => (kind === 'abandoned' ? [] : subject));
    // A part that its rollout no longer steers shows that rollout's hold as its own too.
    const stands = (id: string): boolean =>
      holds.some((one) => one.id === id && this.#requested.has(one.subject));
    for (const { id, kind, subject } of holds)
      if (kind !== 'abandoned' && !stands(id))
        wrong('a status shows a hold that does not stand', subject);
    for (const subject of isWhole ? this.#standing : []) {
      const hasEnded = [...this.#control.auditLog.values()].some(
        (line) => line.subject === subject && line.action === 'end',
      );
      if (!hasEnded && !shown.includes(subject)) wrong('a status hides a hold', subject);
    }
  }
}
