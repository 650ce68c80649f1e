/** What the parts of an apply share while they compare a file with the control plane. */
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import type { AuditFact } from '../../control/audit/audit-chain.ts';
import { QuorumshiftError } from '../../core/errors.ts';
import { listText } from '../../core/situation/sentences.ts';
import type { FileFreeze, FileSchedule } from '../../schemas/fleet-file.ts';
import type { AppliedChange } from '../../schemas/http/apply.ts';
import type { AskMachines } from '../put-inventory.ts';
import type { Editor } from '../schedules/pinning.ts';

/** A part that the file omits is null. */
export interface FleetFile {
  readonly inventory: DeclaredInventory | null;
  readonly schedules: Readonly<Record<string, FileSchedule>> | null;
  readonly freezes: Readonly<Record<string, FileFreeze>> | null;
}

export interface ApplyProblem {
  /** The keys that lead to the problem's line in the file. */
  readonly path: readonly string[];
  readonly message: string;
}

export interface ApplyStep {
  readonly changes: readonly AppliedChange[];
  readonly line: Pick<AuditFact, 'action' | 'subject' | 'reason'> & { readonly digests?: string[] };
  readonly run: () => Promise<unknown>;
}

export interface Planning {
  readonly editor: Editor;
  readonly ask: AskMachines;
  readonly prune: boolean;
  /** Pruning may leave the file's inventory without a cluster, or the file without a schedule. */
  readonly allowEmpty: boolean;
  readonly notes: string[];
  readonly problems: ApplyProblem[];
}

/** Notes a refusal as a problem of the file. An outage is not a refusal, and is thrown again. */
export function noteRefusal({ problems }: Planning, path: readonly string[], error: unknown): void {
  if (!(error instanceof QuorumshiftError) || error.definition.httpStatus >= 500) throw error;
  const { subject, reason = error.message } = error.details;
  problems.push({ path, message: subject === undefined ? reason : `${subject}: ${reason}` });
}

/** Whether something that only an earlier apply has declared is deleted. If not, a note says so. */
export function prunes({ prune, notes }: Planning, what: string): boolean {
  if (!prune) notes.push(`${what} is no longer declared, and stays until an apply with --prune`);
  return prune;
}

/** Refuses to prune for a part without entries, because a template may have failed. */
export function checkEmptied(
  { allowEmpty, problems }: Planning,
  path: readonly string[],
  pruned: readonly string[],
): void {
  if (allowEmpty || pruned.length === 0) return;
  const message = `it is empty, so --prune would delete ${listText(pruned)}. If you mean that, add --allow-empty`;
  problems.push({ path, message });
}
