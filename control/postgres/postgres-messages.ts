/** The messages between the store's thread and the thread that talks to PostgreSQL. */
import type { MessagePort } from 'node:worker_threads';

import type { PostgresConfig } from '../../schemas/control-config.ts';
import type { Row, Value } from '../store/store-database.ts';

export interface PostgresThreadData {
  readonly config: PostgresConfig;
  readonly port: MessagePort;
  /** Its only number counts the replies. */
  readonly replies: Int32Array;
}

export type PostgresRequest =
  | { readonly kind: 'connect' | 'close' }
  /** Without values, `sql` may be several statements, of which the last is answered. */
  | { readonly kind: 'query'; readonly sql: string; readonly values: readonly Value[] };

export interface PostgresResult {
  readonly rows: Row[];
  readonly changed: number;
}

export type PostgresReply =
  | PostgresResult
  /** If `isLost`, there is no connection any more, and a statement may or may not have run. */
  | { readonly failure: string; readonly isLost: boolean };

/** A server that takes longer to accept a connection counts as down. */
export const connectMs = 5_000;

/** The same for a statement. It may wait for the lock of a process whose machine has died. */
export const statementMs = 20_000;
