/** The store's thread. It exists because the database's calls block. */
import { parentPort, workerData } from 'node:worker_threads';

import { assert, fail, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { postgresPlace } from '../../schemas/control-config.ts';
import { AuditTable } from '../audit/audit-table.ts';
import { StoreCopies } from '../backup/store-copies.ts';
import { FreezeTable } from '../freezes/freeze-table.ts';
import { HealthTable } from '../health/health-table.ts';
import { InventoryTable } from '../inventory/inventory-table.ts';
import { NoticeTable } from '../notifications/notification-table.ts';
import { PostgresDatabase } from '../postgres/postgres-database.ts';
import { markPostgres } from '../postgres/postgres-marker.ts';
import { OriginTable } from '../reports/origin-table.ts';
import { ReportTable } from '../reports/report-table.ts';
import { PinnedConfigurationTable } from '../rollouts/pinned-configuration-table.ts';
import { RolloutTable } from '../rollouts/rollout-table.ts';
import { DecisionTable } from '../runs/decision-table.ts';
import { KeptRunTable } from '../runs/kept-run-table.ts';
import { ControlTables } from './control-tables.ts';
import { OperationTable } from './operation-table.ts';
import { ScheduleTable } from './schedule-table.ts';
import { convertStore, UnconvertedStore } from './store-conversion.ts';
import type { StoreDatabase, VersionedDatabase } from './store-database.ts';
import { makeDirectory } from './store-files.ts';
import type {
  StoreFailure,
  StoreReply,
  StoreRequest,
  StoreThreadData,
  Tables,
} from './store-messages.ts';
import { currentVersion } from './store-schema.ts';
import { TokenTable } from './token-table.ts';

class StoreThread {
  readonly #data: StoreThreadData;
  #open: { readonly database: StoreDatabase; readonly tables: Tables } | null = null;

  constructor(data: StoreThreadData) {
    this.#data = data;
  }

  answer({ id, table, call, args }: StoreRequest): StoreReply {
    try {
      if (table === 'store') return { id, result: this.#own(call) };
      assert(this.#open !== null, 'the store is open');
      const called: unknown = Reflect.get(this.#open.tables[table], call);
      assert(typeof called === 'function', `${table} has ${call}`);
      return { id, result: Reflect.apply(called, this.#open.tables[table], args) as unknown };
    } catch (error) {
      return { id, failure: failureOf(this.#causeOf(error)) };
    }
  }

  /**
   * Returns `store.moved` in place of the error if the store has moved, because every statement
   * then fails.
   */
  #causeOf(error: unknown): unknown {
    const database = this.#open?.database;
    if (error instanceof QuorumshiftError || !(database instanceof ControlTables)) return error;
    try {
      database.requireNotMoved();
      return error;
    } catch (moved) {
      return moved instanceof QuorumshiftError ? moved : error;
    }
  }

  #own(call: string): null {
    if (call === 'open') this.#openAll();
    else this.#open?.database.close();
    return null;
  }

  #openAll(): void {
    const { controlDir, runner } = this.#data;
    const stored = openDatabase(this.#data);
    const database = withCurrentTables(stored, this.#data);
    const audit = new AuditTable(database, controlDir);
    this.#open = {
      database: stored,
      tables: {
        snapshots: new PinnedConfigurationTable(database),
        inventories: new InventoryTable(database),
        audit,
        tokens: new TokenTable(database),
        operations: new OperationTable(database, runner),
        notices: new NoticeTable(database),
        rollouts: new RolloutTable(database),
        runs: new KeptRunTable(database),
        decisions: new DecisionTable(database),
        reports: new ReportTable(database),
        origins: new OriginTable(database),
        freezes: new FreezeTable(database),
        health: new HealthTable(database),
        schedules: new ScheduleTable(database),
        copies: new StoreCopies(database, { stored, audit, controlDir }),
      },
    };
  }
}

/**
 * Gives a database the current tables. A process that may create the store also writes to it, and
 * so converts it at once.
 */
function withCurrentTables(
  stored: VersionedDatabase,
  { controlDir, create = true }: StoreThreadData,
): StoreDatabase {
  try {
    if (create) convertStore(stored, controlDir);
    return stored.version() === currentVersion ? stored : new UnconvertedStore(stored, controlDir);
  } catch (error) {
    stored.close();
    throw error;
  }
}

function openDatabase(data: StoreThreadData): VersionedDatabase {
  const { controlDir, postgres, create = true, isMoving = false } = data;
  if (postgres == null) return ControlTables.open(controlDir);
  if (!isMoving && ControlTables.isIn(controlDir)) throw fail('store.not-moved', { controlDir });
  try {
    makeDirectory(controlDir);
    if (!isMoving) markPostgres(controlDir, postgresPlace(postgres));
  } catch (cause) {
    throw fail('store.unusable', { file: controlDir, reason: messageOf(cause) }, { cause });
  }
  return PostgresDatabase.open(postgres, { create });
}

function failureOf(error: unknown): StoreFailure {
  const message = messageOf(error);
  if (error instanceof QuorumshiftError) {
    return { message, known: { code: error.code, details: error.details } };
  }
  const code = error instanceof Error && 'code' in error ? ` (${String(error.code)})` : '';
  return { message: `${message}${code}`, known: null };
}

const port = parentPort;
assert(port !== null, 'this module runs in a worker thread');
const thread = new StoreThread(workerData as StoreThreadData);
port.on('message', (request: StoreRequest) => port.postMessage(thread.answer(request)));
