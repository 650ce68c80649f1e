/** Checks whether the audit log is complete, in the store or in an export. */
import { fail, messageOf } from '../../core/errors.ts';
import { textLines, unreadableFile } from '../../schemas/parsing/text-file.ts';
import type { ControlStore } from '../store/control-store.ts';
import { AuditChain, type AuditFault, type AuditHead, type AuditLine } from './audit-chain.ts';
import type { AuditFilter } from './audit-table.ts';

const pageLines = 1000;

export interface AuditVerdict {
  readonly ok: boolean;
  /** The number of lines that form an unbroken chain from the first. */
  readonly lines: number;
  /** The head of that chain. If kept elsewhere, it later reveals whether the log was rewritten. */
  readonly head: AuditHead;
  /** Null when nothing is wrong. */
  readonly problem: string | null;
  /** Lines that are intact although their hash does not match their content, and why. */
  readonly explained: readonly AuditFault[];
  /** Lines that record a restore. If there are any, the chain is intact but not complete. */
  readonly restores: readonly AuditFault[];
}

/** How many lines a problem names. The others are only counted. */
const mostNamed = 10;

/** Streams all lines, oldest first. */
export async function* auditLines(
  store: ControlStore,
  filter: AuditFilter = {},
): AsyncGenerator<AuditLine> {
  for (let after = 0; ;) {
    const page = await store.audit.page({ ...filter, after, limit: pageLines });
    yield* page;
    const last = page.at(-1);
    if (last === undefined) return;
    after = last.seq;
  }
}

/**
 * Checks the store's chain from its first line, and compares its end with `audit.head` and with a
 * head that was kept elsewhere. Lines may be appended meanwhile.
 */
export async function verifyStore(
  store: ControlStore,
  expected: AuditHead | null = null,
): Promise<AuditVerdict> {
  const { loss, kept } = await store.audit.ends();
  const verdict = await verifyChain(auditLines(store), expected);
  if (!verdict.ok) return verdict;
  if (loss !== null) return { ...verdict, ok: false, problem: loss };
  // A machine that has never written to a shared store has no audit.head.
  if (!store.isShared && kept.seq === 0 && verdict.lines > 0) {
    return { ...verdict, ok: false, problem: 'audit.head is missing, or cannot be read' };
  }
  return verdict;
}

/**
 * Runs the same check on an export in JSON lines.
 * @throws `file.unreadable`
 */
export async function verifyExport(
  file: string,
  expected: AuditHead | null = null,
): Promise<AuditVerdict> {
  return verifyChain(parsedLines(file), expected);
}

async function* parsedLines(file: string): AsyncGenerator {
  try {
    for await (const line of textLines(file)) yield parsedOrNull(line);
  } catch (cause) {
    throw (
      unreadableFile(file, cause) ??
      fail('file.unreadable', { file, reason: messageOf(cause) }, { cause })
    );
  }
}

function parsedOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

async function verifyChain(
  lines: AsyncIterable<unknown>,
  expected: AuditHead | null,
): Promise<AuditVerdict> {
  const chain = new AuditChain();
  let asExpected = expected === null;
  for await (const line of lines) {
    chain.add(line);
    if (chain.head.seq === expected?.seq) asExpected = chain.head.hash === expected.hash;
  }
  const { head, faults, explained, restores } = chain;
  const found = { lines: head.seq, head, explained, restores };
  if (faults.length > 0) return { ...found, ok: false, problem: faultsText(faults) };
  if (asExpected) return { ...found, ok: true, problem: null };
  const problem = `line ${expected?.seq ?? 0} is missing, or differs from the expected head`;
  return { ...found, ok: false, problem };
}

function faultsText(faults: readonly AuditFault[]): string {
  const named = faults.slice(0, mostNamed).map(({ line, reason }) => `line ${line}: ${reason}`);
  const more = faults.length - named.length;
  return [...named, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}

/** `<seq>:<hash>`, as it is printed; null for other text. */
export function parseHead(text: string): AuditHead | null {
  const [, seq, hash] = /^(\d{1,15}):([0-9a-f]{64})$/.exec(text) ?? [];
  return seq === undefined || hash === undefined ? null : { seq: Number(seq), hash };
}
