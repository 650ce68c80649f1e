/** Connects to PostgreSQL. It is the only module that sees the password. */
import { readFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { TLSSocket } from 'node:tls';

import { Client, DatabaseError, type ClientConfig } from 'pg';

import { messageOf } from '../../core/errors.ts';
import type { PostgresConfig } from '../../schemas/control-config.ts';
import { plainText } from '../../schemas/parsing/credential-text.ts';
import { libpqOptions, numberIn, type LibpqOptions } from './libpq-options.ts';
import { connectMs, statementMs } from './postgres-messages.ts';
import { postgresTls } from './postgres-tls.ts';

/** `pg` gives this error no code. */
const noTls = 'The server does not support SSL connections';

/**
 * The longest connection timeout. The store's thread waits only a minute for the connection's
 * thread.
 */
const longestConnectSeconds = 50;

/** Linux accepts no larger value. */
const longestIdleSeconds = 32_767;

/**
 * Connects to PostgreSQL. It reads the password and the certificates each time, so that they can be
 * rotated.
 */
export async function connectPostgres(
  { url, passwordFile }: PostgresConfig,
  env: NodeJS.ProcessEnv,
): Promise<Client> {
  const options = { host: 'localhost', ...libpqOptions(url, env) };
  if (options.host.includes(',')) throw new Error('PGHOST must name only one host');
  if (passwordFile !== undefined)
    options.password = plainText(await readFile(passwordFile)).replace(/\r?\n$/, '');
  const tls = postgresTls(options, env);
  try {
    return await connectWith(options, tls?.ssl ?? false);
  } catch (error) {
    if (tls?.isOptional === true && refusesTls(error)) return connectWith(options, false);
    if (messageOf(error) !== noTls) throw error;
    throw new Error(
      'it does not offer TLS. Enable TLS on the server, or set sslmode=disable in the URL, which sends the password and the store in plain text',
      { cause: error },
    );
  }
}

/** 28000 is the state of a connection for which pg_hba.conf has no rule, as with `hostnossl`. */
function refusesTls(error: unknown): boolean {
  return error instanceof DatabaseError ? error.code === '28000' : messageOf(error) === noTls;
}

function clientConfig(options: LibpqOptions, ssl: NonNullable<ClientConfig['ssl']>): ClientConfig {
  const { host, user = userInfo().username, dbname = user, password, application_name } = options;
  const connectSeconds = numberIn(options, 'connect_timeout', longestConnectSeconds);
  const idleSeconds = numberIn(options, 'keepalives_idle', longestIdleSeconds);
  const negotiation = {
    sslnegotiation: ssl && options.sslnegotiation === 'direct' ? 'direct' : 'postgres',
  } as const;
  return {
    host,
    port: numberIn(options, 'port', 65_535) ?? 5432,
    database: dbname,
    user,
    password,
    options: options.options,
    application_name,
    fallback_application_name: options.fallback_application_name ?? 'quorumshift',
    ssl,
    ...negotiation,
    enableChannelBinding: options.channel_binding !== 'disable',
    connectionTimeoutMillis: connectSeconds === null ? connectMs : connectSeconds * 1000,
    query_timeout: statementMs,
    keepAlive: options.keepalives !== '0',
    keepAliveInitialDelayMillis: idleSeconds === null ? statementMs : idleSeconds * 1000,
  };
}

async function connectWith(
  options: LibpqOptions,
  ssl: NonNullable<ClientConfig['ssl']>,
): Promise<Client> {
  const client = new Client(clientConfig(options, ssl));
  // The next statement fails, and reports the error.
  client.on('error', () => {});
  try {
    const isBound = options.channel_binding === 'require';
    await (isBound ? connectWithChannelBinding(client) : client.connect());
    await requireSession(client, options.target_session_attrs ?? 'any');
    return client;
  } catch (cause) {
    const { stream } = client.connection;
    const isDistrusted =
      ssl &&
      ssl !== true &&
      ssl.rejectUnauthorized === true &&
      stream instanceof TLSSocket &&
      Boolean(stream.authorizationError);
    await closeClient(client);
    if (!isDistrusted) throw cause;
    const remedy =
      'Name its authority with sslrootcert in the URL, and use a host name that the certificate has';
    throw new Error(`its certificate is not trusted (${messageOf(cause)}). ${remedy}`, { cause });
  }
}

async function requireSession(client: Client, wanted: string): Promise<void> {
  if (wanted === 'any') return;
  const unfit =
    wanted === 'primary' ? 'pg_is_in_recovery()' : `current_setting('transaction_read_only')::bool`;
  const { rowCount } = await client.query(`SELECT 1 WHERE ${unfit}`);
  if (rowCount !== 0) throw new Error(`it does not meet target_session_attrs=${wanted}`);
}

/**
 * Connects with channel binding required. `pg` only prefers channel binding, so any other
 * authentication request is cut off before `pg` sends a password.
 */
async function connectWithChannelBinding(client: Client): Promise<void> {
  const { connection } = client;
  const unbound = new Error('channel_binding=require needs TLS and SCRAM authentication');
  const refuse = () => connection.stream.destroy(unbound);
  let isBound = false;
  connection.on('authenticationCleartextPassword', refuse).on('authenticationMD5Password', refuse);
  connection.on('authenticationSASL', ({ mechanisms }: { mechanisms: readonly string[] }) => {
    if (!mechanisms.includes('SCRAM-SHA-256-PLUS')) refuse();
  });
  // `pg` fails unless this message proves that the server knows the password.
  connection.on('authenticationSASLFinal', () => (isBound = true));
  await client.connect();
  if (!isBound) throw unbound;
}

export async function closeClient(client: Client): Promise<void> {
  // A server that is cut off never acknowledges the end.
  void client.end().catch(() => {});
  await new Promise(setImmediate);
  client.connection.stream.destroy();
}
