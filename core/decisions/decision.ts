/**
 * The record of a person's decision about a run (OPS-16). A record never changes. A request that
 * ends a decision adds a second record that names the first, and ledger.ts works out which
 * decisions stand. Pure.
 */

export const holdKinds = ['paused', 'stopped'] as const;

/** The kinds that stand until another record ends them. */
export const standingKinds = [...holdKinds, 'abandoned', 'rolled-back', 'skipped'] as const;

export type StandingKind = (typeof standingKinds)[number];

/**
 * A `lifted` record only ends other records. A `passed` record, for a gate, lasts as long as its
 * run.
 */
export const decisionKinds = [...standingKinds, 'lifted', 'passed'] as const;

export type DecisionKind = (typeof decisionKinds)[number];

export interface Authored {
  readonly by: string;
  /** Empty if none was given. */
  readonly reason: string;
  /** Only for display, because clocks differ. Absent in data from releases before 0.13.0. */
  readonly atMs?: number;
}

export type Decision<Kind extends DecisionKind = DecisionKind> = Recorded<Kind> &
  (DecisionKind extends Kind ? Details : unknown);

export interface Recorded<Kind extends DecisionKind> extends Authored {
  /** The name by which a request ends the decision. It is no secret. */
  readonly id: string;
  readonly kind: Kind;
  /** The workflow id of the run that the decision is about. */
  readonly subject: string;
  /** The record was read from a copy without ids, so the original record replaces it. */
  readonly isProvisional?: true;
}

/** The fields of `lifted` and `passed` records. */
interface Details {
  /** The ids of the decisions that this record ends, for its subject and the subject's parts. */
  readonly ends?: readonly string[];
  /** The gate that the run may pass (ROLL-10). */
  readonly gate?: string;
}

/** A pause or an emergency stop. */
export type Hold = Decision<(typeof holdKinds)[number]>;

/** A hold on a machine or in an earlier release's data, which may lack its id and its subject. */
export type PlainHold = Authored & Pick<Hold, 'kind'> & Partial<Pick<Hold, 'id' | 'subject'>>;

export interface DecisionRequest {
  readonly operationId: string;
  readonly by: string;
  readonly reason?: string | undefined;
  readonly atMs?: number;
}

export const unknownAuthor: Authored = { by: 'an operator', reason: '' };

/** The reason of a skipped part. The record of the skip has the person and their reason. */
export const namelessSkipText = 'an operator skipped it';

/**
 * Limits the length of an author and a reason, which runs send to each other. The audit log has
 * every request in full.
 */
const mostLetters = 500;

export function authored(given: Pick<DecisionRequest, 'by' | 'reason'>, atMs: number): Authored {
  const cut = (text: string): string => Array.from(text).slice(0, mostLetters).join('');
  return { by: cut(given.by), reason: cut(given.reason ?? ''), atMs };
}

/**
 * Creates a decision. Its id is derived from the request, so the request yields the same decision
 * over every route and in every retry.
 */
export function decisionOf<Kind extends DecisionKind>(
  kind: Kind,
  subject: string,
  given: DecisionRequest,
): Recorded<Kind> {
  const id = shortHash([kind, subject, given.operationId]);
  return { id, kind, subject, ...authored(given, given.atMs ?? Date.now()) };
}

/** The record that ends these decisions. Empty if there are none. */
export function liftOf(
  subject: string,
  ends: readonly string[],
  { by, atMs = Date.now() }: Pick<Authored, 'by' | 'atMs'>,
): Decision[] {
  const lift = decisionOf('lifted', subject, { operationId: ends.toSorted().join(), by, atMs });
  return ends.length === 0 ? [] : [{ ...lift, ends }];
}

/** The record of a decision that has no request id. Its id is the one that 0.16.0 has printed. */
export function earlierDecision<Kind extends DecisionKind>(
  kind: Kind,
  subject: string,
  { by, reason, atMs }: Authored,
): Recorded<Kind> {
  const id = shortHash([kind, by, reason, atMs]);
  return { id, kind, subject, by, reason, ...(atMs !== undefined && { atMs }) };
}

/**
 * Creates the abandon for a run whose workflow ended as abandoned, if no ledger names the author.
 */
export function unknownAbandon(subject: string): Decision<'abandoned'> {
  return earlierDecision('abandoned', subject, unknownAuthor);
}

/** Fills in the id and the subject of a hold that an agent or a workflow stored before 0.17.0. */
export function holdOf(hold: PlainHold, run: string): Hold {
  const { id, subject, kind } = hold;
  if (id !== undefined && subject !== undefined) return { ...hold, id, subject };
  return {
    ...earlierDecision(kind, isRollout(hold.by) ? hold.by : run, hold),
    isProvisional: true,
  };
}

/**
 * Whether the record only says that its rollout is held. Before 0.17.0, a rollout passed its pause
 * on under its own name. The rollout ends such a placeholder when it sends the original holds.
 */
export function isPlaceholder({ by, subject }: Decision): boolean {
  return by === subject;
}

function isRollout(by: string): boolean {
  return by.startsWith('fleet/') || by.startsWith('cluster/');
}

/** Whether a person made the request, and not a policy or a rollout. */
export function isByPerson({ by }: Pick<Authored, 'by'>): boolean {
  return by !== 'quorumshift' && !isRollout(by);
}

export function isHold<One extends { readonly kind: string }>(
  one: One,
): one is One & Pick<Hold, 'kind'> {
  return one.kind === 'paused' || one.kind === 'stopped';
}

export function idsOf(decisions: readonly Pick<Decision, 'id'>[]): string[] {
  return decisions.map(({ id }) => id);
}

/** The 32-bit FNV-1a hash, in hexadecimal. */
function shortHash(content: readonly unknown[]): string {
  let hash = 0x81_1c_9d_c5;
  for (const letter of JSON.stringify(content))
    hash = Math.imul(hash ^ (letter.codePointAt(0) ?? 0), 0x01_00_01_93);
  return (hash >>> 0).toString(16).padStart(8, '0');
}

/** Whether an answer with this error code means that the store keeps the hold. */
export function isKeptCode(code: string | undefined): boolean {
  return code === 'hold.kept' || code === 'hold.not-on-machine';
}

/** Such as `ann stopped it: error rate is up`. */
export function decisionText(
  { kind, ...author }: Authored & Pick<Decision, 'kind'>,
  what = 'it',
): string {
  return authoredText(author, kind === 'rolled-back' ? `rolled ${what} back` : `${kind} ${what}`);
}

export function authoredText({ by, reason }: Authored, did: string): string {
  return `${personOf(by)} ${did}${reason === '' ? '' : `: ${reason}`}`;
}

/**
 * Strips the API's authentication method from a name. JSON and the audit log keep the full name.
 */
export function personOf(by: string): string {
  return by.replace(/ \((?:token [\w-]+|signed in by the proxy)\)$/, '');
}
