/**
 * The chain of audit lines. Each line carries `seq`, counted from 1, the hash of the previous line
 * (64 zeros in the first) and its own: SHA-256, hexadecimal, over the canonical JSON of all its
 * fields but the hash. This detects a line that was changed, removed, added or moved. If the chain
 * was truncated or completely rewritten, only a hash that was kept elsewhere reveals that.
 */
import { createHash } from 'node:crypto';

import { z } from 'zod';

import { canonicalJson } from '../../core/text/canonical-json.ts';
import { hashedLoneSurrogates } from './lone-surrogates.ts';

const auditLineSchema = z.strictObject({
  seq: z.number().int().min(1),
  id: z.string(),
  /** When it was written, by the clock of the process that wrote it: ISO 8601, UTC. */
  at: z.string(),
  by: z.string(),
  /** The role of the token that was used; null for workflows and for the command line. */
  role: z.string().nullable(),
  action: z.string(),
  subject: z.string(),
  reason: z.string(),
  digests: z.array(z.string()),
  /** Set on a line that records how an operation ended. */
  outcome: z.string().nullable(),
  previous: z.string(),
  hash: z.string(),
});

export type AuditLine = z.infer<typeof auditLineSchema>;

/** The content of a line, without its position in the chain. */
export type AuditFact = Omit<AuditLine, 'seq' | 'at' | 'previous' | 'hash'>;

export interface AuditHead {
  readonly seq: number;
  readonly hash: string;
}

/** The action of the line that a restore writes. The lines between backup and restore are lost. */
export const restoreAction = 'store.restore';

/** The action of a line that says how far the log had reached before a restore. */
export const lossAction = 'store.loss';

/** The action of the line after which a restored store has what Temporal's workflows know. */
export const refillAction = 'store.refill';

/** The head of an empty chain. */
export const emptyHead: AuditHead = { seq: 0, hash: '0'.repeat(64) };

/**
 * Replaces the characters that a store or reader would alter with U+FFFD before hashing: lone
 * surrogates (from text that was cut inside an emoji), which UTF-8 cannot encode, and NUL, which
 * ends a string for SQLite's own functions.
 */
export function storable(fact: AuditFact): AuditFact {
  const whole = (text: string) => Buffer.from(text).toString().replaceAll('\0', '\u{fffd}');
  return {
    ...fact,
    id: whole(fact.id),
    by: whole(fact.by),
    action: whole(fact.action),
    subject: whole(fact.subject),
    reason: whole(fact.reason),
    digests: fact.digests.map(whole),
    outcome: fact.outcome === null ? null : whole(fact.outcome),
  };
}

/** @param fact {@link storable} */
export function lineAfter(head: AuditHead, fact: AuditFact, at: Date): AuditLine {
  const line = { ...fact, seq: head.seq + 1, at: at.toISOString(), previous: head.hash };
  return { ...line, hash: hashOf(line) };
}

function hashOf(line: Omit<AuditLine, 'hash'>): string {
  return createHash('sha256').update(canonicalJson(line)).digest('hex');
}

export interface AuditFault {
  /** Counted from 1. */
  readonly line: number;
  readonly reason: string;
}

/** Checks a chain line by line. After a line that breaks the chain, it continues with the next. */
export class AuditChain {
  /** The head at the previous line; null after an unreadable line. */
  #before: AuditHead | null = emptyHead;
  #line = 0;
  #head = emptyHead;
  readonly #faults: AuditFault[] = [];
  readonly #explained: AuditFault[] = [];
  readonly #restores: AuditFault[] = [];

  /** The last line of the unbroken chain from the first line. */
  get head(): AuditHead {
    return this.#head;
  }

  get faults(): readonly AuditFault[] {
    return this.#faults;
  }

  /** Lines that an earlier release hashed with a text that it could not store. */
  get explained(): readonly AuditFault[] {
    return this.#explained;
  }

  /** Lines that record a restore, or what it lost. */
  get restores(): readonly AuditFault[] {
    return this.#restores;
  }

  add(given: unknown): void {
    const line = this.#line + 1;
    const parsed = auditLineSchema.safeParse(given);
    const reason = parsed.success ? this.#faultOf(parsed.data) : 'it is not an audit line';
    if (reason !== null) this.#faults.push({ line, reason });
    if (parsed.success && [restoreAction, lossAction].includes(parsed.data.action)) {
      this.#restores.push({ line, reason: parsed.data.reason });
    }
    this.#before = parsed.success ? parsed.data : null;
    // After missing lines, the following lines keep their numbers.
    this.#line = parsed.success ? parsed.data.seq : line;
    const { seq, hash } = this.#before ?? emptyHead;
    if (this.#faults.length === 0) this.#head = { seq, hash };
  }

  #faultOf({ hash, ...line }: AuditLine): string | null {
    if (line.seq !== this.#line + 1) return `it is numbered ${line.seq}, not ${this.#line + 1}`;
    if (this.#before !== null && line.previous !== this.#before.hash) {
      return 'it does not follow the line before it';
    }
    if (hashOf(line) === hash) return null;
    if (!hashedLoneSurrogates(canonicalJson(line), hash)) {
      return 'its content does not match its hash';
    }
    const reason = 'an earlier release hashed an unpaired surrogate, which the store cannot hold';
    this.#explained.push({ line: line.seq, reason });
    return null;
  }
}
