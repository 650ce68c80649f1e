/**
 * Accepts a change once per `Idempotency-Key`. An audit line is durable before Temporal is called,
 * and a second line records the outcome.
 *
 * The operation's id is derived from the token and the key, and is sent to the workflow with the
 * request. A call that is repeated after the API was killed therefore counts once, although the
 * store and the server share no transaction.
 */
import { createHash, randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';

import type { FastifyBaseLogger, FastifyReply, FastifyRequest } from 'fastify';
import pTimeout from 'p-timeout';

import type { ControlStore } from '../../control/store/control-store.ts';
import { leaseMs } from '../../control/store/operation-table.ts';
import type { Role } from '../../control/store/token-table.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { isKeptCode } from '../../core/decisions/decision.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { OperationAnswer } from '../../schemas/http/operation.ts';
import type { Problem } from '../../schemas/http/problem.ts';
import { identityOf, principalOf } from '../auth/authentication.ts';
import type { Principal } from '../auth/principal.ts';
import { sendProblem } from '../problems.ts';
import { preferredWait } from './preferred-wait.ts';

/** A change that takes longer is reported as running, unless the client prefers to wait. */
const answerWithinSeconds = 2;

/** How long the outcome of a change waits for a store that is down. */
const outageMs = 60 * 60 * 1000;

const keyPattern = /^[\x21-\x7e]{1,200}$/;

/**
 * The principal under which all operations are stored. An operation is found by its own id, and not
 * by its token.
 */
const storedAs = 'operation';

export interface Change {
  /** The change's name in the audit log, such as `migration.pause`. */
  readonly action: string;
  /** The subject of the change, such as `replica/<cluster>/<member>`. */
  readonly subject: string;
  readonly reason?: string | undefined;
  /**
   * Whether the audit log records the change. False for an operation that changes nothing, such as
   * a plan.
   */
  readonly audited?: boolean;
  /** The requested action; a function if that depends on the current state. */
  readonly does: Deed | (() => Promise<Deed>);
}

export interface Deed {
  /** The digests that the change is based on, such as an input's or a proof's. */
  readonly digests: readonly string[];
  /** The id of the run that the change starts. That run's report has the change's reason. */
  readonly starts?: string;
  /** Makes the change. It must be idempotent for the same operation id. */
  run(): Promise<unknown>;
}

/** The caller of a change, and the operation id. */
export interface Asker {
  readonly operationId: string;
  /** The caller, as recorded in workflows and in the audit log. */
  readonly by: string;
  readonly role: Role;
}

interface Taken {
  readonly id: string;
  readonly principal: Principal;
  readonly change: Change;
  readonly createdAt: string;
  readonly log: FastifyBaseLogger;
}

/** The data that is known when an operation starts. The store keeps it with the key. */
interface OperationPayload {
  readonly action: string;
  readonly subject: string;
  readonly by: string;
  /** SHA-256 of the whole request. */
  readonly request: string;
}

export class Changes {
  readonly #store: ControlStore;
  readonly #problemOf: (error: unknown, instance: string) => Problem;
  readonly #underWay = new Map<string, Promise<OperationAnswer>>();
  /** Each controller ends the wait of one response. */
  readonly #waits = new Set<AbortController>();
  #isRenewing = false;

  constructor(options: {
    readonly store: ControlStore;
    readonly problemOf: (error: unknown, instance: string) => Problem;
  }) {
    this.#store = options.store;
    this.#problemOf = options.problemOf;
  }

  get size(): number {
    return this.#underWay.size;
  }

  /**
   * Accepts the change, or returns the result of the same earlier call. If `make` throws, the
   * change has not been accepted, and its key may be used again.
   * @throws `idempotency.in-progress`, `idempotency.key-reused`
   */
  async take(
    request: FastifyRequest,
    reply: FastifyReply,
    make: (as: Asker) => Change,
  ): Promise<FastifyReply> {
    const principal = principalOf(request);
    const id = operationIdFor(request);
    const by = identityOf(principal);
    const change = make({ operationId: id, by, role: principal.role });
    const { action, subject } = change;
    const payload: OperationPayload = { action, subject, by, request: fingerprint(request) };
    const stored = { principal: storedAs, key: id, payload: canonicalJson(payload) };
    const begun = await this.#store.operations.begin(stored);
    if (begun.kind === 'other-payload') throw fail('idempotency.key-reused', { operation: id });
    // The lease of an operation of this process may have run out while the store was down.
    if (begun.kind === 'in-progress' || this.#underWay.has(id)) throw inProgress(id);
    if (begun.kind === 'recorded') return send(reply, parseOperation(begun.body));
    const createdAt = new Date().toISOString();
    const running = this.#run({ id, principal, change, createdAt, log: request.log });
    this.#underWay.set(id, running);
    this.#renewLater();
    void running.finally(() => this.#underWay.delete(id)).catch(() => {});
    const ended = await this.#waitFor(running, reply);
    return send(reply, ended ?? { ...unended, id, action, subject, by, createdAt });
  }

  /** If this same call has succeeded before, sends its result again and returns true. */
  async repeatDone(request: FastifyRequest, reply: FastifyReply): Promise<boolean> {
    const name = { principal: storedAs, key: operationIdFor(request) };
    const found = await this.#store.operations.find(name);
    if (found?.body == null) return false;
    const operation = parseOperation(found.body);
    const first = JSON.parse(found.payload) as OperationPayload;
    if (operation.state !== 'done' || first.request !== fingerprint(request)) return false;
    void send(reply, operation);
    return true;
  }

  /** Returns the ended operation, or null once the response is due or the server shuts down. */
  async #waitFor(
    running: Promise<OperationAnswer>,
    reply: FastifyReply,
  ): Promise<OperationAnswer | null> {
    const preferred = preferredWait(reply.request.headers['prefer']);
    if (preferred !== null) void reply.header('preference-applied', `wait=${preferred}`);
    const wait = new AbortController();
    this.#waits.add(wait);
    const due = delay((preferred ?? answerWithinSeconds) * 1000, null, { signal: wait.signal });
    try {
      return await Promise.race([running, due.catch(() => null)]);
    } finally {
      wait.abort();
      this.#waits.delete(wait);
    }
  }

  /** Shows other servers that this one is still running its operations. */
  #renewLater(): void {
    const renew = async (): Promise<void> => {
      const names = [...this.#underWay.keys()].map((key) => ({ principal: storedAs, key }));
      // The operations themselves report a store that is down.
      if (names.length > 0) await this.#store.operations.renew(names).catch(() => {});
      this.#isRenewing = false;
      if (this.#underWay.size > 0) this.#renewLater();
    };
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    setTimeout(() => void renew(), leaseMs / 4).unref();
  }

  /**
   * Reads the state of an operation.
   * @throws `operation.not-found`, also for an operation whose server has died
   */
  async operation(id: string): Promise<OperationAnswer> {
    const found = await this.#store.operations.find({ principal: storedAs, key: id });
    if (found === null || (found.isInterrupted && !this.#underWay.has(id))) {
      throw fail('operation.not-found', { operation: id });
    }
    if (found.body !== null) return parseOperation(found.body);
    const { action, subject, by } = JSON.parse(found.payload) as OperationPayload;
    const createdAt = new Date(found.begunAt).toISOString();
    return { ...unended, id, action, subject, by, createdAt };
  }

  /**
   * Waits for running changes, at most this long. A change that continues can be found by its key.
   */
  async settle(timeoutMs: number): Promise<void> {
    const all = Promise.allSettled(this.#underWay.values());
    await pTimeout(all, { milliseconds: timeoutMs, fallback: () => null });
    for (const wait of this.#waits) wait.abort();
  }

  /**
   * Runs and audits a change. An error of the change itself does not reject the promise, because
   * that error is the outcome.
   */
  async #run({ id, principal, change, createdAt, log }: Taken): Promise<OperationAnswer> {
    const by = identityOf(principal);
    const { action, subject, reason = '', does } = change;
    const line = { by, role: principal.role, action, subject, reason };
    /**
     * The digests for the audit log. Null until the change is recorded, and for a change that is
     * not audited.
     */
    let digests: string[] | null = null;
    let ended: Pick<OperationAnswer, 'state' | 'result' | 'problem'>;
    try {
      const deed = typeof does === 'function' ? await does() : does;
      if (change.audited !== false) {
        digests = [...deed.digests];
        await this.#store.audit.append({ id, ...line, digests });
      }
      if (deed.starts !== undefined && reason !== '')
        await this.#store.origins.noteReason({ subject, id: deed.starts, reason });
      const result = toJson(await deed.run());
      ended = { state: 'done', result, problem: null };
    } catch (error) {
      const problem = this.#problemOf(error, id);
      if (problem.status >= 500) log.error({ err: error, operation: id }, problem.detail);
      ended = { state: 'failed', result: null, problem };
    }
    const endedAt = new Date().toISOString();
    const operation = { id, action, subject, by, createdAt, endedAt, ...ended };
    const { problem } = ended;
    if (digests !== null) {
      const outcome = outcomeText(problem);
      // Each attempt writes its own line. The change is valid even if this line is missing.
      const fact = { id: `${id}/${randomUUID()}`, ...line, digests, outcome };
      await throughOutage(() => this.#store.audit.append(fact)).catch((error: unknown) =>
        log.error({ err: error, operation: id }, 'no outcome audited'),
      );
    }
    const response = { status: problem?.status ?? 202, body: JSON.stringify(operation) };
    const name = { principal: storedAs, key: id };
    await throughOutage(() => this.#store.operations.finish(name, response));
    return operation;
  }
}

/**
 * Formats an operation's outcome. A hold that the store keeps has neither failed nor taken effect
 * yet (OPS-20).
 */
function outcomeText(problem: Problem | null): string {
  if (problem === null) return 'done';
  return `${isKeptCode(problem.code) ? 'kept' : 'failed'}: ${problem.code}`;
}

async function throughOutage<Result>(write: () => Promise<Result>): Promise<Result> {
  for (const until = Date.now() + outageMs; ;) {
    try {
      return await write();
    } catch (error) {
      if (!hasCode(error, 'store.unavailable') || Date.now() > until) throw error;
      await delay(1_000, null, { ref: false });
    }
  }
}

const unended = { state: 'running', endedAt: null, result: null, problem: null } as const;

/**
 * Refuses a request without an idempotency key, before its body is read.
 * @throws `idempotency.key-missing`
 */
export function requireKey(request: FastifyRequest): void {
  keyOf(request);
}

function keyOf(request: FastifyRequest): string {
  const key = request.headers['idempotency-key'];
  if (typeof key !== 'string') {
    throw fail('idempotency.key-missing', { actual: 'the header is missing' });
  }
  if (keyPattern.test(key)) return key;
  const actual = 'it must be 1 to 200 visible ASCII characters';
  throw fail('idempotency.key-missing', { actual });
}

/**
 * Derives an operation's id from its caller and key. It is formatted as a UUID (version 8, custom),
 * like the update ids of workflows.
 */
export function operationIdFor(request: FastifyRequest): string {
  const hex = createHash('sha256')
    .update(`${principalOf(request).id}\n${keyOf(request)}`)
    .digest('hex');
  const parts = [hex.slice(0, 8), hex.slice(8, 12), `8${hex.slice(13, 16)}`];
  return [...parts, `8${hex.slice(17, 20)}`, hex.slice(20, 32)].join('-');
}

function fingerprint(request: FastifyRequest): string {
  const { method, params, query, body, headers } = request;
  const route = request.routeOptions.url;
  const { 'if-match': condition, 'if-none-match': excluded } = headers;
  const asked = { method, route, params, query, body: body ?? null };
  const whole = canonicalJson({
    ...asked,
    ...(condition !== undefined && { condition }),
    ...(excluded !== undefined && { excluded }),
  });
  return createHash('sha256').update(whole).digest('hex');
}

function inProgress(operation: string): Error {
  return fail('idempotency.in-progress', { operation: `/v1/operations/${operation}` });
}

function send(reply: FastifyReply, operation: OperationAnswer): FastifyReply {
  if (operation.problem !== null) return sendProblem(reply, operation.problem);
  return reply.code(202).header('location', `/v1/operations/${operation.id}`).send(operation);
}

function parseOperation(body: string): OperationAnswer {
  return JSON.parse(body) as OperationAnswer;
}

/** The value as it will be read back from the store. */
function toJson(value: unknown): unknown {
  return value === undefined ? null : JSON.parse(JSON.stringify(value));
}
