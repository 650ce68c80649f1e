/** The messages between the store and its thread. */
import type { ErrorCode } from '../../core/errors.ts';
import type { PostgresConfig } from '../../schemas/control-config.ts';
import type { AuditTable } from '../audit/audit-table.ts';
import type { StoreCopies } from '../backup/store-copies.ts';
import type { FreezeTable } from '../freezes/freeze-table.ts';
import type { HealthTable } from '../health/health-table.ts';
import type { InventoryTable } from '../inventory/inventory-table.ts';
import type { NoticeTable } from '../notifications/notification-table.ts';
import type { OriginTable } from '../reports/origin-table.ts';
import type { ReportTable } from '../reports/report-table.ts';
import type { PinnedConfigurationTable } from '../rollouts/pinned-configuration-table.ts';
import type { RolloutTable } from '../rollouts/rollout-table.ts';
import type { DecisionTable } from '../runs/decision-table.ts';
import type { KeptRunTable } from '../runs/kept-run-table.ts';
import type { OperationTable } from './operation-table.ts';
import type { ScheduleTable } from './schedule-table.ts';
import type { TokenTable } from './token-table.ts';

/** The store's table groups. Each call of their methods is one message. */
export interface Tables {
  readonly snapshots: PinnedConfigurationTable;
  readonly inventories: InventoryTable;
  readonly audit: AuditTable;
  readonly tokens: TokenTable;
  readonly operations: OperationTable;
  readonly notices: NoticeTable;
  readonly rollouts: RolloutTable;
  readonly runs: KeptRunTable;
  readonly decisions: DecisionTable;
  readonly reports: ReportTable;
  readonly origins: OriginTable;
  readonly freezes: FreezeTable;
  readonly schedules: ScheduleTable;
  readonly health: HealthTable;
  readonly copies: StoreCopies;
}

export const tableNames = [
  'snapshots',
  'inventories',
  'audit',
  'tokens',
  'operations',
  'notices',
  'rollouts',
  'runs',
  'decisions',
  'reports',
  'origins',
  'freezes',
  'schedules',
  'health',
  'copies',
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

/** Where a store is. */
export interface StoreLocation {
  /**
   * An absolute path. The directory is created with access for its owner only. It holds
   * `audit.head`, and the database unless that is PostgreSQL's.
   */
  readonly controlDir: string;
  readonly postgres?: PostgresConfig | null | undefined;
}

export interface StoreOptions extends StoreLocation {
  /**
   * If false, a missing store is refused instead of created, and an earlier release's is converted
   * only at the first write.
   */
  readonly create?: boolean;
  /** Opens PostgreSQL although the directory still has a SQLite store, for `copies.takeOver`. */
  readonly isMoving?: boolean;
}

export interface StoreThreadData extends StoreOptions {
  /** Distinguishes the operations of this open store from those of others. */
  readonly runner: string;
}
