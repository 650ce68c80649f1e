/** Where `inventory update` writes, and what its exit codes say. */
import { exitCodes } from '../../core/error-registry.ts';
import type { OutputFormat } from '../text/output.ts';

/** `--output` names both, as it is the format everywhere else. */
export interface UpdateOutput {
  readonly format: OutputFormat;
  /** Null: the inventory itself. */
  readonly file: string | null;
}

export const exitCodeOf = {
  away: exitCodes.unreachable,
  'in-transition': exitCodes.busy,
  unclear: exitCodes.needsOperator,
} as const;
