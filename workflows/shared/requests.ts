/**
 * Requests of operators (updates) and of a parent workflow (signals). Each workflow has one table:
 * a row says when a request is allowed and what it changes. Handlers change the state and return at
 * once; the workflow's loop acts on the new state.
 */
import { ApplicationFailure, defineUpdate, setHandler } from '@temporalio/workflow';

import type { Ledger } from '../../core/decisions/ledger.ts';
import { fail, type ErrorCode, type ErrorDetails } from '../../core/errors.ts';
import type { Signed } from '../../core/signed-orders.ts';
import type { Account } from '../../core/situation/answers.ts';
import type { Accepted, Operation } from '../messages.ts';
import { takeSigned, type Carrying } from './signed-orders.ts';

/**
 * The number of operation ids to remember, which is far more than an operator issues in one run.
 */
const rememberedOperations = 500;

/** The part of every workflow's state that concerns requests. */
export interface Requestable extends Carrying {
  readonly decisions: Ledger;
  /**
   * The ids of the newest operations, so that each operation counts once, in whichever run it
   * arrives.
   */
  operationIds: readonly string[];
  /** A counter that is incremented by anything that may change the next action. */
  news: number;
}

export interface RequestRow<State, Given> {
  /**
   * Checks that an operator may send the request now. Without this check, the request is always
   * allowed.
   * @throws through {@link refuse}
   */
  readonly check?: (state: State, given: Given & Signed) => void;
  readonly apply: (state: State, given: Given & Operation) => void;
}

/** The rows of a workflow's requests, by the name of the update. */
export type RequestTable<State, Requests> = {
  readonly [Name in keyof Requests]: RequestRow<State, Requests[Name]>;
};

/** A request that takes effect later, once its line in the audit log is durable. Plain JSON. */
export type PendingRequest<Requests> = {
  readonly [Name in keyof Requests]: {
    readonly name: Name;
    readonly given: Requests[Name] & Operation;
  };
}[keyof Requests];

export interface Serving<Requests> {
  readonly isPaused: () => boolean;
  /** Refuses every request, as when the workflow is about to end. */
  readonly check?: (name: string) => void;
  /** A check that has to call an activity; null if the request needs none. */
  readonly verify?: (request: PendingRequest<Requests>) => Promise<void> | null;
  /** Handles a new request. By default, it takes effect at once. */
  readonly accept?: (request: PendingRequest<Requests>) => void;
  /**
   * The run's accounts. The answer to a resume includes the accounts as they were before the
   * resume.
   */
  readonly accounts?: () => readonly Account[];
  /**
   * Waits briefly until the store has every request.
   * @returns whether the store has them all; null if there is no store
   */
  readonly untilDurable: () => Promise<boolean> | null;
}

/** Serves every row as an update. */
export function serveUpdates<State extends Requestable, Requests>(
  state: State,
  table: RequestTable<State, Requests>,
  {
    isPaused,
    check,
    verify,
    untilDurable,
    accounts,
    accept = (request) => applyRequest(state, table, request),
  }: Serving<Requests>,
): void {
  type Given = Requests[keyof Requests & string] & Operation;
  const serve = (name: keyof Requests & string) => {
    const update = defineUpdate<Accepted, [Given]>(name);
    const take = (given: Given): Accepted => {
      if (!isNew(state, given)) return { fresh: false };
      takeSigned(state, given);
      const before = name === 'resume' && accounts && { accounts: accounts() };
      accept({ name, given: { ...given, atMs: Date.now() } });
      const passesPause = name === 'resume' || name === 'abandon';
      return { fresh: true, paused: isPaused() && !passesPause, ...before };
    };
    const answer = (given: Given): Accepted | Promise<Accepted> => {
      const known = state.decisions;
      const accepted = take(given);
      const unstored = state.decisions.filter((one) => !known.includes(one));
      const durable = untilDurable();
      return (
        durable?.then((isDurable) =>
          isDurable ? accepted : { ...accepted, isDurable, unstored },
        ) ?? accepted
      );
    };
    const handler = (given: Given) =>
      verify?.({ name, given })?.then(() => answer(given)) ?? answer(given);
    const validator = (given: Given) => {
      check?.(name);
      // Temporal recognizes a retry only within one run. A retry skips the check, which could fail
      // because the first attempt has already changed the state.
      if (state.operationIds.includes(given.operationId)) return;
      table[name].check?.(state, given);
    };
    setHandler(update, handler, { validator });
  };
  for (const name of Object.keys(table)) serve(name as keyof Requests & string);
}

export function applyRequest<State extends Requestable, Requests, Name extends keyof Requests>(
  state: State,
  table: RequestTable<State, Requests>,
  { name, given }: { readonly name: Name; readonly given: Requests[Name] & Operation },
): void {
  table[name].apply(state, given);
  state.news += 1;
}

/** Records an operation; false when it has been seen before. */
export function isNew(state: Requestable, { operationId }: Operation): boolean {
  if (state.operationIds.includes(operationId)) return false;
  state.operationIds = [...state.operationIds, operationId].slice(-rememberedOperations);
  return true;
}

/** Refuses an update: the caller sees code, message and remedy. */
export function refuse<Code extends ErrorCode>(code: Code, details: ErrorDetails<Code>): never {
  const error = fail(code, details);
  throw ApplicationFailure.nonRetryable(error.message, code, error.details);
}
