/**
 * One connection to PostgreSQL, in a thread that answers while the store's thread is blocked. It is
 * the only module that loads `pg` or sees the password.
 */
import { readFile } from 'node:fs/promises';
import { workerData } from 'node:worker_threads';

import { Client, DatabaseError, types } from 'pg';

import { messageOf } from '../../core/errors.ts';
import { isLoopback } from '../../core/loopback.ts';
import { plainText } from '../../schemas/parsing/credential-text.ts';
import type { Row, Value } from '../store/store-database.ts';
import {
  channelBindingOf,
  connectWithChannelBinding,
  requestTls,
  resolveSystemRoots,
} from './libpq-options.ts';
import {
  connectMs,
  statementMs,
  type PostgresReply,
  type PostgresRequest,
  type PostgresResult,
  type PostgresThreadData,
} from './postgres-messages.ts';

const { config, port, replies } = workerData as PostgresThreadData;

/**
 * SQLSTATEs that another connection may not meet: connection errors, shutdowns and time-outs, and a
 * server that has become a standby.
 */
const lostStates = /^(08|57|25P03|55P03|25006)/;

/** `pg` gives this error no code. */
const noTls = 'The server does not support SSL connections';

const nothing: PostgresResult = { rows: [], changed: 0 };

let client: Client | null = null;

types.setTypeParser(types.builtins.INT8, Number);
types.setTypeParser(types.builtins.TEXT, unescaped);

/** PostgreSQL's text cannot hold a NUL. The noncharacter U+FFFF escapes it, and itself. */
function escaped(value: Value): Value {
  if (typeof value !== 'string') return value;
  return value.replaceAll('\uffff', '\uffff1').replaceAll('\0', '\uffff0');
}

function unescaped(text: string): string {
  return text.replaceAll('\uffff0', '\0').replaceAll('\uffff1', '\uffff');
}

/** Reads the password and the certificates each time, so that they can be rotated. */
async function connect(): Promise<void> {
  await close();
  const url = new URL(config.url);
  // Gives `sslmode` the meaning that it has for psql.
  url.searchParams.set('uselibpqcompat', 'true');
  if (config.passwordFile !== undefined) {
    const password = plainText(await readFile(config.passwordFile));
    url.searchParams.set('password', password.replace(/\r?\n$/, ''));
  }
  resolveSystemRoots(url);
  const isTlsOptional = requestTls(url);
  try {
    await connectTo(url);
  } catch (error) {
    const host = client?.host ?? '';
    const isLocal = isLoopback(host) || host.startsWith('/');
    if (!isTlsOptional || !isLocal || !refusesTls(error)) throw error;
    await close();
    url.searchParams.set('sslmode', 'disable');
    await connectTo(url);
  }
}

/** 28000 is the state of a connection for which pg_hba.conf has no rule, as with `hostnossl`. */
function refusesTls(error: unknown): boolean {
  return error instanceof DatabaseError ? error.code === '28000' : messageOf(error) === noTls;
}

async function connectTo(url: URL): Promise<void> {
  const binding = channelBindingOf(url);
  client = new Client({
    enableChannelBinding: binding === 'require' || binding === 'prefer',
    connectionString: url.href,
    fallback_application_name: 'quorumshift',
    connectionTimeoutMillis: connectMs,
    query_timeout: statementMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: statementMs,
  });
  // The next statement fails, and reports it.
  client.on('error', () => {});
  await (binding === 'require' ? connectWithChannelBinding(client) : client.connect());
}

async function close(): Promise<void> {
  const closing = client;
  client = null;
  // A server that is cut off never acknowledges the end.
  void closing?.end().catch(() => {});
  await new Promise(setImmediate);
  closing?.connection.stream.destroy();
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
    await (request.kind === 'connect' ? connect() : close());
    return nothing;
  } catch (error) {
    const isRefusal = error instanceof DatabaseError && !lostStates.test(error.code ?? '');
    const isLost = request.kind === 'connect' || !isRefusal;
    if (isLost) await close();
    return { failure: reasonOf(error), isLost };
  }
}

function reasonOf(error: unknown): string {
  // One for each address of the server's name.
  if (error instanceof AggregateError) return error.errors.map(reasonOf).join('; ');
  const message = messageOf(error);
  if (message === noTls)
    return 'it does not offer TLS. Enable TLS on the server, or set sslmode=disable in the URL, which sends the password and the store in plain text';
  return message.includes('client password must be') ? 'it requires a password' : message;
}

port.on('message', (request: PostgresRequest) => {
  void answer(request).then((reply) => {
    port.postMessage(reply, []);
    Atomics.add(replies, 0, 1);
    return Atomics.notify(replies, 0);
  });
});
