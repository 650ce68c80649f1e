/**
 * The pauses and stops that an operator has requested and the store has recorded. Only a request to
 * a running workflow lifts one, so the resume that continues an interrupted run does not.
 */
import type { AuditEntry } from '../../../activities/contract.ts';
import { isByPerson } from '../../../core/decisions/decision.ts';
import type { Server } from '../temporal/server.ts';

/** A permission to stop lasts a minute, and the order that withdraws it travels for seconds. */
const arrivalMs = 90_000;

interface Hold {
  isStored: boolean;
  mayBeLost?: true;
  /** From when no step may stop a node. */
  sinceMs: number;
}

export class StoredHolds {
  readonly #server: Server;
  readonly #isStoreUp: () => boolean;
  readonly #holds = new Map<string, Hold>();

  constructor(server: Server, isStoreUp: () => boolean) {
    this.#isStoreUp = isStoreUp;
    this.#server = server;
  }

  requested(workflowId: string, action: string): void {
    if ((action === 'pause' || action === 'stop') && !this.#holds.has(workflowId))
      this.#holds.set(workflowId, { isStored: false, sinceMs: Infinity });
    if (action === 'resume') this.#holds.delete(workflowId);
  }

  audited({ subject, action, by, reason }: AuditEntry): void {
    // A run's pause ends with the run, unless the run can be resumed.
    if (action === 'end' && !reason?.includes(': abandoned')) this.#holds.delete(subject);
    const hold = this.#holds.get(subject);
    // The line of an earlier resume may follow a later pause's request, but never its line.
    if (hold !== undefined && action === 'resume')
      this.#holds.set(subject, { isStored: false, sinceMs: Infinity });
    if (hold === undefined || hold.isStored || !isByPerson({ by })) return;
    if (action !== 'pause' && action !== 'stop') return;
    hold.isStored = true;
    void this.#arrive(subject, hold);
  }

  /** The answer has said that the store may lack the hold, although it may have its audit line. */
  notDurable(workflowId: string): void {
    const hold = this.#holds.get(workflowId);
    if (hold !== undefined) hold.mayBeLost = true;
  }

  terminated(workflowId: string): void {
    if (this.#holds.get(workflowId)?.mayBeLost) this.#holds.delete(workflowId);
  }

  isStored(workflowId: string): boolean {
    return this.#holds.get(workflowId)?.isStored === true;
  }

  /** Whether a step that was scheduled at this time began during the workflow's stored hold. */
  binds(workflowId: string, scheduledMs: number): boolean {
    return scheduledMs > (this.#holds.get(workflowId)?.sinceMs ?? Infinity);
  }

  /** Children learn of a hold only while their parent has a workflow. */
  async #arrive(workflowId: string, hold: Hold): Promise<void> {
    const server = this.#server;
    const stepMs = 10_000;
    for (let forMs = 0; forMs < arrivalMs;) {
      await server.world.sleep(stepMs);
      const isAtWork = server.isRunning(workflowId) && this.#isStoreUp();
      forMs = isAtWork || !workflowId.startsWith('fleet/') ? forMs + stepMs : 0;
    }
    hold.sinceMs = server.world.nowMs;
  }
}
