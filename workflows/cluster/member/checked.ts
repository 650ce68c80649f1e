/** What the preflight and the checks of the group have found of a member. */
import type { MigrationMode } from '../../../core/phases.ts';
import type { MemberHealth } from '../../../core/raft/quorum.ts';
import type { MemberSize } from '../../messages.ts';

export class Checked {
  /** The migration mode in its record; null if unknown. */
  mode: MigrationMode | null = null;
  size: MemberSize | null = null;
  standing: MemberHealth | null = null;
}

type Whole = { readonly checked: Checked };

export function noteMode({ checked }: Whole, mode: MigrationMode | null): void {
  checked.mode = mode;
}

export function noteSize({ checked }: Whole, size: MemberSize | null): void {
  checked.size = size;
}

export function noteHealth({ checked }: Whole, standing: MemberHealth | null): void {
  checked.standing = standing;
}
