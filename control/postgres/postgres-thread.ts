/** One connection to PostgreSQL, in a thread that answers while the store's thread is blocked. */
import { workerData } from 'node:worker_threads';

import { DatabaseError, types, type Client } from 'pg';

import { messageOf } from '../../core/errors.ts';
import type { Row, Value } from '../store/store-database.ts';
import { closeClient, connectPostgres } from './postgres-client.ts';
import type {
  PostgresReply,
  PostgresRequest,
  PostgresResult,
  PostgresThreadData,
} from './postgres-messages.ts';

const { config, port, replies } = workerData as PostgresThreadData;

/**
 * SQLSTATEs that may not recur on a new connection: connection errors, shutdowns and time-outs, and
 * a server that has become a standby.
 */
const lostStates = /^(08|57|25P03|55P03|25006)/;

const nothing: PostgresResult = { rows: [], changed: 0 };

let client: Client | null = null;

types.setTypeParser(types.builtins.INT8, Number);
types.setTypeParser(types.builtins.TEXT, unescaped);

/**
 * PostgreSQL's text cannot hold a NUL. The noncharacter U+FFFF escapes both NUL and U+FFFF itself.
 */
function escaped(value: Value): Value {
  if (typeof value !== 'string') return value;
  return value.replaceAll('\uffff', '\uffff1').replaceAll('\0', '\uffff0');
}

function unescaped(text: string): string {
  return text.replaceAll('\uffff0', '\0').replaceAll('\uffff1', '\uffff');
}

async function close(): Promise<void> {
  const closing = client;
  client = null;
  if (closing !== null) await closeClient(closing);
}

async function query(sql: string, values: readonly Value[]): Promise<PostgresResult> {
  if (client === null) throw new Error('the connection was lost');
  let position = 0;
  const numbered = sql.replaceAll('?', () => `$${(position += 1)}`);
  const result = [await client.query<Row>(numbered, values.map(escaped))].flat().at(-1);
  return { rows: result?.rows ?? [], changed: result?.rowCount ?? 0 };
}

async function answer(request: PostgresRequest): Promise<PostgresReply> {
  try {
    if (request.kind === 'query') return await query(request.sql, request.values);
    await close();
    if (request.kind === 'connect') client = await connectPostgres(config, process.env);
    return nothing;
  } catch (error) {
    const isRefusal = error instanceof DatabaseError && !lostStates.test(error.code ?? '');
    const isLost = request.kind === 'connect' || !isRefusal;
    if (isLost) await close();
    return { failure: reasonOf(error), isLost };
  }
}

function reasonOf(error: unknown): string {
  // An AggregateError has one error for each address of the server's name.
  if (error instanceof AggregateError) return error.errors.map(reasonOf).join('; ');
  const message = messageOf(error);
  return message.includes('client password must be') ? 'it requires a password' : message;
}

port.on('message', (request: PostgresRequest) => {
  void answer(request).then((reply) => {
    port.postMessage(reply, []);
    Atomics.add(replies, 0, 1);
    return Atomics.notify(replies, 0);
  });
});
