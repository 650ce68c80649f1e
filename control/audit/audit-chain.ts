/**
 * The chain of audit lines. Each line carries `seq`, counted from 1, the hash of the line before
 * (64 zeros in the first) and its own: SHA-256, hexadecimal, over the canonical JSON of all its
 * fields but the hash. So a line that was changed, removed, added or moved is found. If the chain
 * was cut off or written anew as a whole, only a hash that was kept elsewhere shows it.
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
  /** Of the token that was used; null for workflows and for the command line. */
  role: z.string().nullable(),
  action: z.string(),
  subject: z.string(),
  reason: z.string(),
  digests: z.array(z.string()),
  /** Of a line that says how an operation ended. */
  outcome: z.string().nullable(),
  previous: z.string(),
  hash: z.string(),
});

export type AuditLine = z.infer<typeof auditLineSchema>;

/** The content of a line, without its place in the chain. */
export type AuditFact = Omit<AuditLine, 'seq' | 'at' | 'previous' | 'hash'>;

export interface AuditHead {
  readonly seq: number;
  readonly hash: string;
}

/** Of an empty chain. */
export const emptyHead: AuditHead = { seq: 0, hash: '0'.repeat(64) };

/**
 * As every store and every reader keeps it: what UTF-8 cannot hold (half an emoji, where a text was
 * cut) and NUL, which ends a text for SQLite's own functions, become U+FFFD before they are hashed.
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

/** Checks a chain line by line. After a line that does not follow, it goes on behind it. */
export class AuditChain {
  /** Of the line before; null behind one that cannot be read. */
  #before: AuditHead | null = emptyHead;
  #line = 0;
  #head = emptyHead;
  readonly #faults: AuditFault[] = [];
  readonly #explained: AuditFault[] = [];

  /** The last line that follows from the first. */
  get head(): AuditHead {
    return this.#head;
  }

  get faults(): readonly AuditFault[] {
    return this.#faults;
  }

  /** Lines whose hash an earlier release made of a text that it could not store. */
  get explained(): readonly AuditFault[] {
    return this.#explained;
  }

  add(given: unknown): void {
    const line = this.#line + 1;
    const parsed = auditLineSchema.safeParse(given);
    const reason = parsed.success ? this.#faultOf(parsed.data) : 'it is not an audit line';
    if (reason !== null) this.#faults.push({ line, reason });
    this.#before = parsed.success ? parsed.data : null;
    // Behind lines that are missing those that follow keep their numbers.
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
