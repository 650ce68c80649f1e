/** The interface of freezes, which is the same through the HTTP API and on the control store. */
import type { Freeze } from '../../core/migration/freezes.ts';
import type { CreatedFreeze, CreateFreeze, LiftedFreeze } from '../../schemas/http/freeze.ts';
import type { CallOptions } from '../run-names.ts';
import type { OperationOptions } from '../temporal/workflow-calls.ts';

export type { CreatedFreeze, CreateFreeze, Freeze, LiftedFreeze };

export interface LiftOptions extends OperationOptions {
  /** The reason, for the audit log. */
  readonly reason?: string | undefined;
}

export interface Freezes {
  /**
   * Keeps new work from starting in the clusters that it covers, once `waitMs` has passed.
   * @throws `freeze.invalid`
   */
  create(request: CreateFreeze, options?: OperationOptions): Promise<CreatedFreeze>;
  /** The standing and the coming freezes, oldest first. */
  list(options?: CallOptions): Promise<Freeze[]>;
  /** @throws `freeze.not-found` */
  lift(id: string, options?: LiftOptions): Promise<LiftedFreeze>;
}
