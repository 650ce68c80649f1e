/** The migrations of a rollout's members, as its children (see shared/children.ts). */
import {
  ChildWorkflowFailure,
  ParentClosePolicy,
  startChild,
  TerminatedFailure,
  uuid4,
  workflowInfo,
} from '@temporalio/workflow';

import { concerning } from '../../core/decisions/ledger.ts';
import { groupLeaseWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import { memberInput } from '../../core/migration/member-input.ts';
import {
  coordinateSignal,
  holderLeftSignal,
  memberOrderSignal,
  type GroupRoster,
  type WithDecisions,
} from '../messages.ts';
import type { migrateReplica } from '../replica/workflow.ts';
import { attributePairs } from '../shared/attributes.ts';
import { Children } from '../shared/children.ts';
import { signedFor, signedOf } from '../shared/signed-orders.ts';
import { noteAsked, noteLost, noteStarted } from './member/contact.ts';
import { forgetPermission } from './member/ordered.ts';
import { forgetEndedRun, nameMigration } from './member/progress.ts';
import { isOpen, type Member } from './members.ts';
import { rollbackOrder, sendOrder } from './orders.ts';
import { expectedDigest, memberInputDigest } from './own-migrations.ts';
import { noteTouched } from './parts/early-end.ts';
import {
  givenUpOf,
  memberNamed,
  rolloutOf,
  siteTermsOf,
  type ClusterState,
  type Order,
} from './state.ts';

export class MemberMigrations extends Children<Order, ClusterState> {
  /**
   * Starts the member's migration, or requests a report from the migration that is already running.
   */
  async attach(member: Member): Promise<void> {
    const { rolloutId } = rolloutOf(this.state);
    const { contact, attempt } = member;
    noteTouched(this.state);
    const migrationId = nameMigration(member, rolloutId);
    forgetEndedRun(member);
    if (await this.#start(member, migrationId)) {
      noteStarted(contact);
      if (hasRolledBackSince(member, attempt)) {
        // A migration that changed nothing leaves no record, so the new workflow cannot know that
        // the migration has ended.
        const reason = member.report?.reason ?? 'it has been rolled back already';
        return this.#sendTo(member, migrationId, { order: 'rollback', by: 'quorumshift', reason });
      }
      this.#catchUp(member);
    } else await this.ask(member, migrationId);
  }

  /**
   * Requests one report from any running migration of the member, and continuous reports from the
   * rollout's own migration.
   */
  async ask(member: Member, migrationId: string): Promise<void> {
    const { contact } = member;
    const coordinator = workflowInfo().workflowId;
    const inputDigest = expectedDigest(this.state, member, migrationId);
    const request = { coordinator, migrationId, inputDigest, asker: coordinator };
    const isThere = await this.outbox.send(this.#workflowIdOf(member), coordinateSignal, request);
    noteAsked(contact, isThere ? 'asked' : isOpen(member) ? 'lost' : 'heard');
  }

  /**
   * Whether a workflow runs for a member that this rollout has not begun. The signal only makes
   * that workflow send a report.
   */
  async hasOther(member: Member): Promise<boolean> {
    const { workflowId: asker } = workflowInfo();
    const request = { coordinator: null, migrationId: '', asker };
    return this.outbox.send(this.#workflowIdOf(member), coordinateSignal, request);
  }

  /**
   * Detaches the migration from the rollout. From then on, operators control the migration
   * directly.
   */
  async release(member: Member): Promise<void> {
    const { migrationId } = member;
    const asker = workflowInfo().workflowId;
    if (migrationId === null) return;
    const request = { coordinator: null, migrationId, asker };
    await this.outbox.send(this.#workflowIdOf(member), coordinateSignal, request);
  }

  /** Abandons the migration, and frees the lock that a lost machine would hold for ever. */
  async giveUp(member: Member): Promise<void> {
    const { givenUpAsGone: decision } = member.removal;
    if (decision === undefined) return;
    const { cluster, rolloutId } = rolloutOf(this.state);
    // A restarted rollout may lack the migration's id, which it cannot read from the lost machine.
    nameMigration(member, rolloutId);
    await this.send(member.spec.member, { order: 'abandon', ...decision });
    const holder = this.#workflowIdOf(member);
    await this.outbox.send(groupLeaseWorkflowId(cluster), holderLeftSignal, { holder });
  }

  /** @returns false if a migration of the replica is already running */
  async #start(member: Member, migrationId: string): Promise<boolean> {
    const { state } = this;
    const rollout = rolloutOf(state);
    const { spec, step } = member;
    const { searchAttributes = [] } = state.request;
    const { atWindowEnd, windows, rescue = true } = rollout.policy;
    const input = memberInput({ rollout, spec, step, migrationId });
    const inputDigest = memberInputDigest(input);
    const coordinator = workflowInfo().workflowId;
    const workflowId = this.#workflowIdOf(member);
    const child = await this.startOrFind(workflowId, () =>
      startChild<typeof migrateReplica>('migrateReplica', {
        workflowId,
        args: [
          {
            input,
            inputDigest,
            coordinator,
            roster: rosterOf(state),
            searchAttributes,
            notifies: true,
            lastSeen: member.record.lastSeen,
            holdsForWindow: atWindowEnd === 'hold' && windows.length > 0,
            rescues: rescue,
            ...(rollout.policy.gates?.beforeFinalize?.length && { hasFinalizeGate: true as const }),
            site: siteTermsOf(state),
            ...signedOf(state),
            ...this.#decisionsFor(member),
          },
        ],
        memo: { migrationId, inputDigest },
        typedSearchAttributes: attributePairs(searchAttributes, {
          QuorumshiftCluster: rollout.cluster,
          QuorumshiftMember: spec.member,
          QuorumshiftHost: spec.host,
        }),
        parentClosePolicy: ParentClosePolicy.ABANDON,
      }),
    );
    child?.result().catch((error: unknown) => {
      const cause = error instanceof ChildWorkflowFailure ? error.cause : error;
      if (cause instanceof TerminatedFailure) this.#lose(member, migrationId);
    });
    return child !== null;
  }

  /**
   * Repeats the rollout's requests to the member. A newly started workflow knows none of them, and
   * its machine may not know them either.
   */
  #catchUp(member: Member): void {
    const { state } = this;
    const { bytesPerSecond } = state.controls;
    const { policy, requestedBy: by } = rolloutOf(state);
    forgetPermission(member);
    if (bytesPerSecond !== policy.replica.bytesPerSecond) {
      sendOrder(state, member, { order: 'throttle', by, bytesPerSecond });
    }
    // A serving member that waits for its turn gets no order now. It rolls back later, after a
    // check of the group, and is not finalized.
    const awaitsTurn = member.stage === 'soaking' && member.back?.sentMs === null;
    if (awaitsTurn) return;
    if (member.back !== null) sendOrder(state, member, rollbackOrder(member.back));
    const { final } = member.ordered;
    if (final === null || final.sentMs === null) return;
    sendOrder(state, member, { order: 'complete', by: final.by });
  }

  protected async send(to: string, order: Order): Promise<void> {
    const member = memberNamed(this.state, to);
    if (member === undefined || member.migrationId === null) return;
    await this.#sendTo(member, member.migrationId, order);
  }

  async #sendTo(member: Member, migrationId: string, order: Order): Promise<void> {
    const signed = signedFor(this.state, order);
    const roster = order.order === 'rollback' && { roster: rosterOf(this.state) };
    const sent = {
      ...order,
      operationId: uuid4(),
      migrationId,
      inputDigest: expectedDigest(this.state, member, migrationId),
      cancelledMs: member.turn.cancelledMs,
      site: siteTermsOf(this.state),
      ...signed,
      ...roster,
      ...this.#decisionsFor(member),
    };
    const isThere = await this.outbox.send(this.#workflowIdOf(member), memberOrderSignal, sent);
    if (!isThere) this.#lose(member, migrationId);
  }

  #decisionsFor(member: Member): WithDecisions {
    const decisions = concerning(this.state.decisions, this.#workflowIdOf(member));
    return decisions.length === 0 ? {} : { decisions };
  }

  /**
   * Records that the member's workflow was terminated. The rollout starts a new workflow, which
   * continues from the record.
   */
  #lose(member: Member, migrationId: string): void {
    if (member.migrationId !== migrationId || !isOpen(member)) return;
    noteLost(member.contact);
    forgetPermission(member);
    this.state.news += 1;
  }

  #workflowIdOf({ spec }: Member): string {
    return replicaWorkflowId({ cluster: rolloutOf(this.state).cluster, member: spec.member });
  }
}

/**
 * Whether the attempt has been rolled back in the meantime, and `#catchUp` would send no rollback
 * order for it.
 */
function hasRolledBackSince(member: Member, attempt: number): boolean {
  if (member.attempt > attempt) return true;
  return member.report?.outcome === 'rolled-back' && member.back === null;
}

function rosterOf(state: ClusterState): GroupRoster {
  const { cluster, members, policy } = rolloutOf(state);
  return {
    cluster,
    members: members.map(({ member, host, agentId, raftId }) => ({
      member,
      host,
      agentId,
      raftId,
    })),
    policy: { maxLagEntries: policy.maxLagEntries, ...(policy.smallGroup && { smallGroup: true }) },
    voters: state.checks.voters,
    ...givenUpOf(state),
  };
}
