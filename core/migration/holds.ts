/** A pause or an emergency stop, which outlives the workflow that accepted it (OPS-16). Pure. */

export const holdKinds = ['paused', 'stopped'] as const;

/** Who has paused, stopped or abandoned a run, when and why. */
export interface Authored {
  readonly by: string;
  /** Empty if none was given. */
  readonly reason: string;
  /** Absent if a release before 0.13.0 has accepted the request. */
  readonly atMs?: number;
}

export interface Hold extends Authored {
  readonly kind: (typeof holdKinds)[number];
}

/** A hold that the control store keeps, because no workflow took its request (OPS-20). */
export interface KeptHold extends Hold {
  readonly atMs: number;
  readonly operationId: string;
}

/** The action of the audit line that keeps a hold. */
export const keepActions: Readonly<Record<Hold['kind'], string>> = {
  paused: 'keep-pause',
  stopped: 'keep-stop',
};

/** Whether an answer with this error code means that the store keeps the hold. */
export function isKeptCode(code: string | undefined): boolean {
  return code === 'hold.kept' || code === 'hold.not-on-machine';
}

export const unknownAuthor: Authored = { by: 'an operator', reason: '' };

/** These bound what a run reports to its parent. The audit log has every request in full. */
const mostHolds = 10;
const mostLetters = 500;

export function authored(given: { by: string; reason?: string }, atMs: number): Authored {
  const cut = (text: string): string => Array.from(text).slice(0, mostLetters).join('');
  return { by: cut(given.by), reason: cut(given.reason ?? ''), atMs };
}

/** Adds a hold, in place of its author's earlier one. The strongest and newest comes first. */
export function withHold(holds: readonly Hold[], added: Hold): Hold[] {
  const rank = (hold: Hold): number => (hold.kind === 'stopped' ? 0 : isInherited(hold) ? 2 : 1);
  const others = holds.filter(({ kind, by }) => kind !== added.kind || by !== added.by);
  return [added, ...others].toSorted((a, b) => rank(a) - rank(b)).slice(0, mostHolds);
}

/** Whether a rollout has passed its own pause on to this run. */
export function isInherited({ by }: Pick<Hold, 'by'>): boolean {
  return by.startsWith('fleet/') || by.startsWith('cluster/');
}

/** The name by which a resume lifts it: the 32-bit FNV-1a of its content. It is no secret. */
export function holdId({ kind, by, reason, atMs }: Authored & { readonly kind: string }): string {
  let hash = 0x81_1c_9d_c5;
  for (const letter of JSON.stringify([kind, by, reason, atMs]))
    hash = Math.imul(hash ^ (letter.codePointAt(0) ?? 0), 0x01_00_01_93);
  return (hash >>> 0).toString(16).padStart(8, '0');
}

/**
 * The end of the id of a hold's audit line. It has the hold's own time, so that the hold keeps its
 * id when it is read from that line. The operation shows that a kept hold has reached the workflow.
 */
export function holdLineKey(given: { operationId: string; atMs?: number | undefined }): string {
  return `${given.atMs === undefined ? '' : `@${given.atMs}/`}${given.operationId}`;
}

/** Lines before 0.16.0, and those that no workflow wrote, have only the time of their writing. */
export function holdTimeOf({ id, at }: { readonly id: string; readonly at: string }): number {
  return Number(/\/@(\d{1,15})\//.exec(id)?.[1] ?? Date.parse(at));
}

/** Such as `ann stopped it: error rate is up`. */
export function holdText(
  { kind, by, reason }: Authored & { readonly kind: string },
  what = 'it',
): string {
  return `${personOf(by)} ${kind} ${what}${reason === '' ? '' : `: ${reason}`}`;
}

/** The name without how the API has authenticated it, which JSON and the audit log keep. */
function personOf(by: string): string {
  return by.replace(/ \((?:token [\w-]+|signed in by the proxy)\)$/, '');
}
