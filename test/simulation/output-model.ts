/**
 * The rules for what workflows show: statuses, list entries, refusals and audit lines. The other
 * models judge what happens on the machines. This one is part of the simulated server, so it judges
 * every scenario and every scripted test, by comparing each output with the others.
 */
import type { AuditEntry } from '../../activities/contract.ts';
import { messageOf } from '../../core/errors.ts';
import { waitRuleOf } from '../../core/view/waits.ts';
import { migrationStatusSchema } from '../../schemas/http/migration.ts';
import { clusterSchema, fleetStatusSchema } from '../../schemas/http/rollout.ts';
import type {
  Accepted,
  ClusterStatus,
  FleetStatus,
  MigrationStatus,
} from '../../workflows/messages.ts';
import { clusterRules, fleetRules, migrationRules, type Rules } from './status-rules.ts';
import type { Server } from './temporal/server.ts';
import type { ActivityCall, Message, WorkflowRun } from './temporal/workflow-run.ts';

type Status = MigrationStatus | ClusterStatus | FleetStatus;

const kinds = {
  replica: { query: 'status', schema: migrationStatusSchema, rules: migrationRules },
  cluster: { query: 'clusterStatus', schema: clusterSchema.shape.status, rules: clusterRules },
  fleet: { query: 'fleetStatus', schema: fleetStatusSchema, rules: fleetRules },
} as const;

/** No report or list entry is delayed for this long. */
const calmMs = 11_000;

const missingValue = /\b(undefined|NaN|Infinity)\b|\[object |(^|: |\()null\b/;

/** The audit log's name of a request, where that differs. */
const loggedAs: Readonly<Record<string, string>> = {
  approveCutover: 'approve',
  continuePart: 'continue-part',
};

export class OutputModel {
  readonly #server: Server;
  /** The runs that have been active since their statuses were judged. */
  readonly #changed = new Set<WorkflowRun>();
  /** By the first run of a workflow, the accepted requests that have no line yet. */
  readonly #unlogged = new Map<string, Message[]>();
  #activeMs = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  beforeActivation(run: WorkflowRun): void {
    const { world, inFlight, workerDownUntilMs } = this.#server;
    // After an outage, each workflow gets its first task at another time.
    const hasBacklog = workerDownUntilMs > 0 && world.nowMs < workerDownUntilMs + 60_000;
    if (world.nowMs >= this.#activeMs + calmMs && inFlight === 0 && !hasBacklog) {
      for (const one of this.#changed) this.#checkStatus(one);
      this.#changed.clear();
    }
    this.#activeMs = world.nowMs;
    this.#changed.add(run);
  }

  noteActivity({ name, request, run }: ActivityCall): void {
    if (name === 'audit' || name === 'notify') this.#checkTexts(run, request);
    if (name !== 'audit') return;
    const { action, by, digests } = request as AuditEntry;
    const unlogged = this.#unloggedOf(run);
    const index = unlogged.findIndex(({ name: requested, given }) => {
      const { by: author, digest = digests[0] } = given as { by: string; digest?: string };
      const isNamed = action === (loggedAs[requested] ?? requested);
      return isNamed && author === by && digests.some((one) => one === digest);
    });
    if (index >= 0) unlogged.splice(index, 1);
    if (action === 'end' && unlogged.length > 0)
      this.#violate(run, 'a request is not in the audit log', JSON.stringify(unlogged));
  }

  noteAnswer(run: WorkflowRun, message: Message, answer: unknown): void {
    if ((answer as Accepted | undefined)?.fresh === true) this.#unloggedOf(run).push(message);
  }

  noteRefusal(run: WorkflowRun, error: unknown): void {
    this.#checkTexts(run, messageOf(error));
  }

  /** Lists and alerts know a run only by this. */
  noteListed(run: WorkflowRun): void {
    const [status, listed] = [statusOf(run), run.shown['QuorumshiftState']];
    if (status === undefined || status.actions.length === 0 || listed === undefined) return;
    // A fleet's status shows a stop before its loop has come to it.
    if (status.stage === 'stopped') return;
    const needs = [
      status.waiting?.kind,
      status.paused && 'paused',
      'attention' in status && status.attention?.kind,
      'departed' in status && 'failed',
    ].flatMap((kind) => (kind ? `waiting-${kind}` : []));
    const isCalm = waitRuleOf(status.waiting?.kind).person === 'never';
    if (isCalm && 'clusters' in status && status.clusters.some(({ attention }) => attention))
      needs.splice(0, needs.length, 'attention');
    const isTrue =
      needs.length === 0 ? listed === status.stage : needs.some((one) => one === listed);
    if (!isTrue) this.#violate(run, 'a list contradicts a status', JSON.stringify([listed, needs]));
  }

  #checkStatus(run: WorkflowRun): void {
    const [status, kind] = [statusOf(run), kindOf(run)];
    if (status === undefined || kind === undefined || run.closing !== null) return;
    this.#checkTexts(run, status);
    // Virtual time has fractions of milliseconds.
    const misfit = kind.schema
      .safeParse(status)
      .error?.issues.find((one) => !('format' in one && one.format === 'safeint'));
    if (misfit)
      this.#violate(run, 'a status does not fit the API’s schema', JSON.stringify(misfit));
    const around = {
      accepts: (name: string, given: object = {}): boolean => {
        try {
          run.validate({
            name,
            given: { operationId: '', by: '', reason: '', member: null, ...given },
          });
          return true;
        } catch (refusal) {
          this.noteRefusal(run, refusal);
          return false;
        }
      },
      statusOf: (workflowId: string): Status | undefined => {
        const other = this.#server.runOf(workflowId);
        return other?.closing === null ? statusOf(other) : undefined;
      },
    };
    for (const [text, holds] of Object.entries(kind.rules as Rules<Status>))
      if (!holds(status, around))
        this.#violate(run, `it is not true that ${text}`, JSON.stringify(status, withoutBulk));
  }

  #checkTexts(run: WorkflowRun, value: unknown): void {
    if (typeof value === 'string' && missingValue.test(value))
      this.#violate(run, 'a text lacks a value', value);
    else if (typeof value === 'object' && value !== null)
      for (const part of Object.values(value)) this.#checkTexts(run, part);
  }

  #unloggedOf({ info: { firstExecutionRunId: id } }: WorkflowRun): Message[] {
    if (!this.#unlogged.has(id)) this.#unlogged.set(id, []);
    return this.#unlogged.get(id) ?? [];
  }

  #violate({ info }: WorkflowRun, check: string, text: string): void {
    this.#server.world.violate(check, `${info.workflowId}: ${text}`);
  }
}

function withoutBulk(name: string, value: unknown): unknown {
  return /^(input|rollout|policy|results|findings)$/.test(name) ? undefined : value;
}

function kindOf({ info }: WorkflowRun): (typeof kinds)[keyof typeof kinds] | undefined {
  return Object.entries(kinds).find(([name]) => info.workflowId.startsWith(`${name}/`))?.[1];
}

/** Undefined for a workflow that has no status, or has not read its configuration. */
function statusOf(run: WorkflowRun): Status | undefined {
  try {
    return run.query(kindOf(run)?.query ?? '') as Status | undefined;
  } catch {
    return undefined;
  }
}
