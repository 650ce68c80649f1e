/**
 * The lines that a single migration writes to the audit log. Nothing waits for them, because a
 * migration must not depend on the store, and the machine's journal is written first anyway. A
 * member's rollout writes the member's lines, except for decisions that are sent directly to the
 * member.
 */
import { workflowInfo } from '@temporalio/workflow';

import type { AuditEntry } from '../../activities/contract.ts';
import { replicaWorkflowId } from '../../core/ids.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { Operation } from '../messages.ts';
import { actionOf, type AuditLog } from '../shared/audit-log.ts';
import { unliftedText } from '../shared/decisions.ts';
import { shownGates } from '../shared/gate-rules.ts';
import { sha256Text } from '../shared/sha256-text.ts';
import { effectOf } from './effect.ts';
import type { ReplicaAction } from './next-action.ts';
import { modeOf, type ReplicaState } from './state.ts';
import { reportedDecisions } from '../shared/decisions.ts';

interface Line extends Pick<AuditEntry, 'ending'> {
  /** Defaults to the migration itself. */
  readonly by?: string;
  readonly action: string;
  readonly reason: string;
  /** Digests to record in addition to that of the input. */
  readonly digests?: readonly string[];
  /** Distinguishes this line from another with the same content. */
  readonly key: string;
}

/** Everything that a request may say besides its requester. */
interface Asked extends Operation {
  readonly reason?: string;
  readonly loss?: string;
  readonly gate?: string;
  readonly allow?: readonly string[];
  readonly digest?: string;
  readonly bytesPerSecond?: number | null;
}

const decidingNames: readonly string[] = ['pause', 'resume', 'rollback', 'abandon'];

export class MigrationLog {
  readonly #state: ReplicaState;
  readonly #log: AuditLog<never>;

  constructor(state: ReplicaState, log: AuditLog<never>) {
    this.#state = state;
    this.#log = log;
  }

  started(resumedBy: string | null): void {
    const { migrationId, host, source, target, policy, requestedBy } = this.#state.input;
    const what = `${migrationId} on ${host}: ${source.log} to ${target.log}`;
    const again = resumedBy === null ? '' : '; resumed from its record';
    const reason = `${what}${markers.policy}${canonicalJson(policy)}${again}`;
    const by = resumedBy ?? requestedBy;
    this.#add({ by, action: 'start', reason, key: workflowInfo().firstExecutionRunId });
  }

  requested(name: string, given: Asked): void {
    const { by, loss, digest, bytesPerSecond, operationId: key } = given;
    const said =
      name === 'throttle'
        ? [bytesPerSecond ?? 'no limit']
        : [loss, given.gate, given.allow?.join(', '), given.reason];
    const reason = said.filter((part) => part !== undefined).join(': ');
    const action = actionOf(name);
    const line = { by, action, reason, digests: digest === undefined ? [] : [digest], key };
    this.#add(
      line,
      this.#state.isAudited || (this.#state.hasStore && decidingNames.includes(name)),
    );
  }

  /**
   * Records that the run stays abandoned. The workflow's `start` line says that the run continues,
   * but no request has named the abandon.
   */
  staysAbandoned(): void {
    const key = workflowInfo().firstExecutionRunId;
    this.#add({ action: 'abandon', reason: unliftedText, key });
  }

  /**
   * Records an action that changes which copy is valid, whoever has decided it. Call this method
   * before the action, and the returned function after it, because the machine may refuse.
   */
  decided(action: ReplicaAction): () => void {
    const state = this.#state;
    const line = lineOf(state, action);
    const isDecision = line !== null || action.do === 'change-direction' || action.do === 'accept';
    if (!isDecision) return () => {};
    const before = state.steps.results.at(-1);
    return () => {
      const result = state.steps.results.at(-1);
      if (result !== before && result?.outcome === 'done' && line !== null) this.#add(line);
      if (result !== before || state.trouble.problem === null) return;
      this.#add({
        action: 'refused',
        reason: state.trouble.problem.reason,
        key: `${state.machine.step}`,
      });
    };
  }

  ended(): void {
    const state = this.#state;
    const { migrationId: id, replica, host } = state.input;
    const fate = { outcome: state.outcome ?? 'failed', reason: state.reason };
    const figures = { effect: effectOf(state).effect, isLive: modeOf(state) === 'live' };
    const members = [{ member: replica.member, host, ...fate, ...figures }];
    this.#add({
      action: 'end',
      reason: `${id}: ${fate.outcome}${fate.reason === null ? '' : `: ${fate.reason}`}`,
      key: workflowInfo().firstExecutionRunId,
      ending: {
        id,
        ...fate,
        endedMs: Date.now(),
        members,
        ...reportedDecisions(state),
        ...shownGates(state),
      },
    });
  }

  #add(
    { by = 'quorumshift', action, reason, digests: more = [], key, ending }: Line,
    isWritten = this.#state.isAudited,
  ): void {
    if (!isWritten) return;
    const { input, inputDigest } = this.#state;
    const subject = replicaWorkflowId(input.replica);
    const digests = [inputDigest, ...more];
    const said = sha256Text(canonicalJson([by, action, reason, digests, key])).slice(0, 32);
    // The store reads the machine from the id of a `start` line.
    const suffix = action === 'start' ? `/${input.host}` : '';
    const id = `${subject}/${input.migrationId}/${said}${suffix}`;
    this.#log.add({ id, by, action, subject, reason, digests, ...(ending && { ending }) });
  }
}

function lineOf({ view, input, decided }: ReplicaState, action: ReplicaAction): Line | null {
  const { rollback } = decided;
  const key = `${view?.generation}`;
  const phase = action.do === 'step' ? action.phase : null;
  if (action.do === 'change-direction' && action.to === 'rollback' && rollback !== null) {
    return { by: rollback.by, action: 'take-back', reason: rollback.reason, key };
  }
  if (phase === 'swap' && view?.proof != null && view.direction === 'forward') {
    const reason = `${input.migrationId}: proof of generation ${view.proof.generation}`;
    return { action: 'cutover', reason, digests: [view.proof.digest], key };
  }
  return phase === 'finalize' ? { action: 'finalize', reason: input.migrationId, key } : null;
}
