/** Builds decisions, and puts them into a workflow's ledger. */
import {
  decisionOf,
  type Authored,
  type Recorded,
  type DecisionKind,
} from '../../core/decisions/decision.ts';
import { merged } from '../../core/decisions/ledger.ts';
import type { Deciding } from '../../workflows/shared/decisions.ts';

/** The decision has no time, unless `author` has one. */
export function decisionBy<Kind extends DecisionKind>(
  kind: Kind,
  subject: string,
  author: Authored = { by: 'test', reason: 'a test' },
): Recorded<Kind> {
  const { id } = decisionOf(kind, subject, { ...author, operationId: author.by });
  return { id, kind, subject, ...author };
}

/** Adds a decision about the run itself, without the orders that a request would send. */
export function stand<Kind extends DecisionKind>(
  state: Deciding,
  kind: Kind,
  author?: Authored,
): Recorded<Kind> {
  const decision = decisionBy(kind, state.subject, author);
  state.decisions = merged(state.decisions, [decision]);
  return decision;
}
