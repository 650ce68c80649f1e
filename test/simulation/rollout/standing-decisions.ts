/** A person's decision ends only by a request that names it, whatever else happens (OPS-16). */
import { readDecisions } from '../../../control/runs/stored-decisions.ts';
import { decisionText, isByPerson, type Decision } from '../../../core/decisions/decision.ts';
import { standingFor } from '../../../core/decisions/ledger.ts';
import type { Server } from '../temporal/server.ts';
import type { Message, StartOptions } from '../temporal/workflow-run.ts';
import type { ControlPlane } from './control-plane.ts';

interface Given {
  readonly by?: string;
  readonly lift?: readonly string[];
}

export class StandingDecisions {
  isEnding = (_workflowId: string): boolean => false;
  readonly #server: Server;
  readonly #control: ControlPlane;
  /** The workflow ids of the rollouts, the root first. */
  readonly #rollouts: readonly string[];
  /** By id, the decisions that the store has shown as standing, and the ends of their clusters. */
  readonly #seen = new Map<string, { decision: Decision; ends: number }>();
  readonly #named = new Set<string>();
  /** Each request without ids, as its name, its run, and for a resume its author. */
  readonly #requests = new Set<string>();

  constructor(server: Server, control: ControlPlane, rollouts: readonly string[]) {
    this.#server = server;
    this.#control = control;
    this.#rollouts = rollouts;
  }

  requested(workflowId: string, { name, given }: Message): void {
    const { by, lift } = given as Given;
    for (const id of lift ?? []) this.#named.add(id);
    if (lift === undefined) this.#requests.add(`${name} ${workflowId} ${name === 'resume' && by}`);
  }

  started({ args }: StartOptions): void {
    for (const id of (args[0] as { resume?: Given }).resume?.lift ?? []) this.#named.add(id);
  }

  async check(): Promise<void> {
    const { world } = this.#server;
    const ledger = await readDecisions(this.#control.store, 'r1', this.#rollouts);
    const standing = standingFor(ledger, this.#rollouts[0] ?? '').filter(isByPerson);
    for (const { decision: one, ends } of this.#seen.values())
      if (
        !standing.some(({ id }) => id === one.id) &&
        !this.#isNamed(one) &&
        this.#endsOf(one) === ends
      )
        world.violate('a decision ends unnamed', decisionText(one, one.subject));
    for (const one of standing) {
      if (!this.#seen.has(one.id))
        this.#seen.set(one.id, { decision: one, ends: this.#endsOf(one) });
      world.reached.add(`a decision stands: ${one.kind}`);
    }
  }

  /** Counts the cluster's ends, each of which ends its decisions. NaN while it records an end. */
  #endsOf({ subject }: Decision): number {
    const cluster = `cluster/${subject.split('/')[1]}`;
    return this.isEnding(cluster) ? NaN : (this.#server.ends.get(cluster) ?? 0);
  }

  #isNamed({ id, kind, subject, by }: Decision): boolean {
    if (this.#named.has(id)) return true;
    if (kind === 'paused') return this.#requests.has(`resume ${subject} ${by}`);
    // A member's cancel ends its cluster's rollback too, and its skip replaces its rollback.
    const cluster = subject.split('/')[1];
    const isOfCluster = (request: string): boolean =>
      request.startsWith(`cancelRollback replica/${cluster}/`) ||
      request.startsWith(`skip cluster/${cluster} `);
    return kind === 'rolled-back' && [...this.#requests].some(isOfCluster);
  }
}
