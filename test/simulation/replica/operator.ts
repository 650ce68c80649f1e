/**
 * An operator who reads the status and acts on it. While faults strike, the operator may do
 * anything that the status offers. Afterwards the operator only follows the printed remedy.
 */
import { ApplicationFailure } from '@temporalio/common';

import { lastSeenIn } from '../../../client/temporal/last-seen.ts';
import { decisionOf, liftOf } from '../../../core/decisions/decision.ts';
import { messageOf } from '../../../core/errors.ts';
import { replicaWorkflowId } from '../../../core/ids.ts';
import type { Loss } from '../../../core/migration/losses.ts';
import { strictTerms, warningTerms } from '../../../core/migration/overrides.ts';
import { withSafeguards } from '../../../core/migration/safeguards.ts';
import { inputDigest } from '../../../schemas/input-digest.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import type { MigrationStatus, Waiting } from '../../../workflows/messages.ts';
import { checkNextSteps, printed } from '../next-steps.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import type { Model } from './model.ts';

type Judge = Pick<Model, 'accept' | 'hasSoundCopy'>;

export const continuing = 'resume --allow reverted-machine';

/** The update behind each action of a status, where its name differs. */
const updates: Readonly<Record<string, string>> = {
  approve: 'approveCutover',
  'rollback --cancel': 'cancelRollback',
  [continuing]: 'allow',
};

/** How many times the operator resumes a wait before a remedy that gives something up. */
const resumesFirst = 4;

export class Operator {
  readonly workflowId: string;
  /** No sound copy is left, and the operator replaces the member. */
  hasGivenUp = false;
  /** A migration without safeguards behaves like one that 0.16.0 has begun. */
  hasSafeguards = false;
  /** Stops the node by hand, bypassing the hooks. */
  stopNode: () => void = () => {};
  /** Undoes {@link stopNode}. Another node that is down is started only if it `hasCrashed`. */
  restartNode: (hasCrashed?: boolean) => Promise<void> = async () => {};
  /** Runs `quorumshift adopt` on the machine, if the scenario has that command. */
  adopt: (() => Promise<unknown>) | null = null;
  /** An adoption ends the migration as abandoned. */
  hasAdopted = false;
  lastAction: string | null = null;
  onContinue: () => unknown = () => {};
  readonly #server: Server;
  readonly #world: World;
  readonly #input: MigrationInput;
  readonly #model: Judge;
  /** The number of resumes, by the reason of the wait. */
  readonly #resumes = new Map<string, number>();
  /** The ids of the operator's abandons. */
  readonly #abandons: string[] = [];
  #shown = '';
  #advisedLoss: string | null = null;
  #hasAccepted = false;

  constructor(server: Server, { input, model }: { input: MigrationInput; model: Judge }) {
    this.#server = server;
    this.#world = server.world;
    this.#input = input;
    this.#model = model;
    this.workflowId = replicaWorkflowId(input.replica);
  }

  /** Starts the migration's workflow. This also stands for `resume --from-record --lift`. */
  start(): void {
    const input = this.#input;
    const seen = lastSeenIn(this.#server.runOf(this.workflowId)?.received ?? []);
    const site = withSafeguards(warningTerms, this.hasSafeguards ? strictTerms : {});
    const decisions = liftOf(this.workflowId, this.#abandons, { by: 'operator' });
    const usual = { input, inputDigest: inputDigest(input), notifies: true };
    const args = [{ ...usual, site, decisions, ...seen }];
    void this.#server.start({ type: 'migrateReplica', workflowId: this.workflowId, args });
  }

  status(): MigrationStatus | undefined {
    const status = this.#server.runOf(this.workflowId)?.query('status') as
      | MigrationStatus
      | undefined;
    if (status === undefined) return undefined;
    checkNextSteps(this.#server, this.workflowId, status);
    this.#noteNext(status);
    return status;
  }

  /** Requests a random action among those that the status offers. */
  async doAnything(): Promise<void> {
    const { actions = [] } = this.status() ?? {};
    if (actions.length > 0) await this.request(this.#world.pick(actions));
  }

  /** Requests the action, but only if the status offers it. An offered action must be accepted. */
  async request(action: string): Promise<void> {
    const status = this.status();
    if (status?.actions.includes(action) !== true) return;
    const [verb = '', loss, ...allow] = action.split(' ');
    const by = { operationId: this.#server.newId(), by: 'operator', reason: 'simulated' };
    const given = { ...by, ...status.view?.proof, loss, allow, bytesPerSecond: null };
    this.#world.note('operator', action);
    this.lastAction = action;
    this.#world.reached.add(`request ${action}`);
    if (action === 'abandon') this.#abandons.push(decisionOf('abandoned', this.workflowId, by).id);
    if (action === continuing) this.onContinue();
    if (verb === 'accept') this.#model.accept(loss as Loss);
    this.#hasAccepted ||= verb === 'accept';
    try {
      await this.#server.update(this.workflowId, { name: updates[action] ?? verb, given });
    } catch (error) {
      const isOffered = this.status()?.actions.includes(action) === true;
      if (!(error instanceof ApplicationFailure) || !isOffered) return;
      this.#world.violate('an offered action is refused', `${action}: ${messageOf(error)}`);
    }
  }

  /**
   * Reads the status, and responds to what the migration waits for.
   * @param isCalm no disk is about to come back, and no fault is in force
   */
  async look(isCalm: boolean): Promise<void> {
    const { waiting, paused, actions = [] } = this.status() ?? {};
    // A step that is paused midway has no wait. Only its progress reports the pause.
    if (waiting == null) return paused === true ? this.request('resume') : undefined;
    this.#show(waiting);
    if (waiting.kind === 'approval') await this.request('approve');
    else if (['paused', 'held', 'host-unreachable'].includes(waiting.kind))
      await this.request('resume');
    else if (waiting.kind === 'failed' && isCalm) await this.#followRemedy(waiting, actions);
    else if (waiting.kind === 'failed' && this.#world.oneIn(4)) await this.doAnything();
    else if (waiting.kind === 'finalize' || waiting.kind === 'cancelled') {
      await this.request('complete');
    }
  }

  /** If the migration ends without an acceptance, `next` must never have named one. */
  checkAdvice(): void {
    const { outcome } = this.status() ?? {};
    const hasEnded = outcome === 'finalized' || outcome === 'rolled-back';
    if (hasEnded && this.#advisedLoss !== null && !this.#hasAccepted)
      this.#world.violate('next gave up data although another way existed', this.#advisedLoss);
  }

  #noteNext(status: MigrationStatus): void {
    if (!status.actions.some((action) => action.startsWith('accept'))) return;
    const { next } = printed(this.#server, status).view;
    const [, verb] = next?.split(' ') ?? [];
    this.#world.reached.add(`a loss is offered, and next is ${verb}`);
    if (verb === 'accept') this.#advisedLoss = next;
  }

  async #followRemedy(
    { reason, remedy, instead }: Waiting,
    actions: readonly string[],
  ): Promise<void> {
    // A node that still runs changes the states that a question shows.
    const question = reason.replace(/(writes that the \w+ lacks):.*/s, '$1');
    const resumes = this.#resumes.get(question) ?? 0;
    this.#resumes.set(question, resumes + 1);
    if (remedy.startsWith('Stop that process')) this.stopNode();
    if (reason.includes('The probe hook')) await this.restartNode();
    if (instead !== undefined && this.#world.oneIn(2)) return this.request(instead);
    if (resumes < resumesFirst)
      return this.request(actions.includes(continuing) ? continuing : 'resume');
    const losses = actions.filter((action) => action.startsWith('accept'));
    if (losses.length > 0) return this.request(this.#world.pick(losses));
    if (/"quorumshift rollback(?! \S+ --cancel)|^roll back/.test(remedy))
      return this.request('rollback');
    // The remaining cases need a manual repair or a new member.
    if (await this.#model.hasSoundCopy()) {
      if (this.adopt !== null && !this.hasAdopted && reason.includes('quorumshift adopt')) {
        return this.#adoptStorage(this.adopt);
      }
      // Without an adapter, a resume starts no node that has crashed.
      if (reason.includes('The probe hook') && resumes === resumesFirst) {
        await this.restartNode(true);
        return this.request('resume');
      }
      return this.#world.violate('the remedy does not help', `${reason}; ${remedy}`);
    }
    this.hasGivenUp = true;
    return this.request('abandon');
  }

  async #adoptStorage(adopt: () => Promise<unknown>): Promise<void> {
    this.#world.note('operator', 'adopts the storage');
    await adopt().catch((error: unknown) =>
      this.#world.violate('an offered adoption is refused', messageOf(error)),
    );
    this.hasAdopted = true;
    this.#resumes.clear();
  }

  #show({ kind, reason }: Waiting): void {
    this.#world.reached.add(`wait ${kind}`);
    if (this.#shown !== reason) this.#world.note('status', `waiting, ${kind}: ${reason}`);
    this.#shown = reason;
  }
}
