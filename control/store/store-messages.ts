/** The messages between the store and its thread. */
import type { ErrorCode } from '../../core/errors.ts';
import type { AuditTable } from '../audit/audit-table.ts';
import type { InventoryTable } from '../inventory/inventory-table.ts';
import type { NoticeTable } from '../notifications/notification-table.ts';
import type { SnapshotTable } from '../rollouts/pinned-configuration-table.ts';
import type { RolloutTable } from '../rollouts/rollout-table.ts';
import type { OperationTable } from './operation-table.ts';
import type { TokenTable } from './token-table.ts';

/** The store's table groups. Each call of their methods is one message. */
export interface Tables {
  readonly snapshots: SnapshotTable;
  readonly inventories: InventoryTable;
  readonly audit: AuditTable;
  readonly tokens: TokenTable;
  readonly operations: OperationTable;
  readonly notices: NoticeTable;
  readonly rollouts: RolloutTable;
}

export const tableNames = [
  'snapshots',
  'inventories',
  'audit',
  'tokens',
  'operations',
  'notices',
  'rollouts',
] as const satisfies readonly (keyof Tables)[];

export interface StoreRequest {
  readonly id: number;
  readonly table: keyof Tables | 'store';
  readonly call: string;
  readonly args: readonly unknown[];
}

export interface StoreFailure {
  readonly message: string;
  /** Null for an error that is not in the registry. */
  readonly known: {
    readonly code: ErrorCode;
    readonly details: Readonly<Record<string, string>>;
  } | null;
}

export type StoreReply =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly failure: StoreFailure };

export interface StoreThreadData {
  readonly controlDir: string;
  /** Distinguishes the operations of this open store from those of others. */
  readonly runner: string;
}
