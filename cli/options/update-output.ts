/** Where `inventory update` writes, and what its exit codes mean. */
import { exitCodes } from '../../core/error-registry.ts';
import type { OutputFormat } from '../text/output.ts';

/**
 * `--output` names either a file or a format, because it means the format in all other commands.
 */
export interface UpdateOutput {
  readonly format: OutputFormat;
  /** If null, the inventory file itself is written. */
  readonly file: string | null;
}

export const exitCodeOf = {
  away: exitCodes.unreachable,
  'in-transition': exitCodes.busy,
  unclear: exitCodes.needsOperator,
} as const;
