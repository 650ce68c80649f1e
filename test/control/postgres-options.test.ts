/** Compares our handling of libpq's options and variables with a real `psql`. */
import { execFile, execFileSync } from 'node:child_process';
import { appendFileSync, chownSync, cpSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { closeClient, connectPostgres } from '../../control/postgres/postgres-client.ts';
import { messageOf } from '../../core/errors.ts';
import { PostgresServer } from '../setup/postgres-server.ts';
import { missing, toolchains } from '../setup/toolchain.ts';

/** In a value, `@name` stands for a file of the test. */
type Variables = Readonly<Record<string, string>>;

/** Returns the session's TLS version, client certificate and settings. */
const question = `SELECT concat_ws(' ', coalesce(version, 'plain'), client_dn,
    nullif(nullif(current_setting('application_name'), 'psql'), 'quorumshift'),
    nullif(current_setting('work_mem'), '4MB')) AS seen
  FROM pg_stat_ssl WHERE pid = pg_backend_pid()`;

const tls = 'TLSv1.3';

/** The server's certificate names the first and the last. The last is not a loopback address. */
const [named, unnamed, remote] = ['localhost', '127.0.0.1', '0.0.0.0'];

const certificates = `
  new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
  for name in ca other; do $new -subj /CN=$name -keyout $name.key -out $name.crt; done
  signed="$new -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE"
  names=subjectAltName=DNS:${named},IP:${remote}
  $signed -subj /CN=server -keyout server.key -out server.crt -addext $names
  $signed -subj /CN=client -keyout client.key -out client.crt
  printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\ndefault_md=sha256\\ndefault_crl_days=1\\n' >ca.conf
  touch index; ca='openssl ca -config ca.conf -cert ca.crt -keyfile ca.key'
  $ca -gencrl -out none.crl; $ca -revoke server.crt; $ca -gencrl -out server.crl`;

describe.skipIf(missing('postgres') || missing('openssl'))('a connection to PostgreSQL', () => {
  let server: PostgresServer;
  const file = (name: string): string => join(server.directory, name);

  beforeAll(async () => {
    server = await PostgresServer.start();
    await server.createDatabase('db');
    execFileSync('sh', ['-ec', certificates], { cwd: server.directory, stdio: 'pipe' });
    const { uid, gid } = statSync(server.directory);
    chownSync(file('server.key'), uid, gid);
    cpSync(file('other.crt'), file('distrusting/.postgresql/root.crt'));
    for (const kind of ['crt', 'key'])
      cpSync(file(`client.${kind}`), file(`identified/.postgresql/postgresql.${kind}`));
    appendFileSync(file('postgresql.conf'), `ssl = on\nssl_ca_file = 'ca.crt'\n`);
    writeFileSync(file('pg_hba.conf'), 'hostssl postgres all all reject\nhost all all all trust\n');
    await server.kill();
    await server.restart();
  });

  afterAll(() => server.close());

  /** Each client returns what the server sees, or `refused: ` and the reason. */
  function clients(place: string, variables: Variables) {
    const inFiles = (text: string): string => text.replaceAll('@', `${server.directory}/`);
    const url = `postgres://${server.user}@${inFiles(place).replace('/', `:${server.port}/`)}`;
    const given = Object.entries({ HOME: '@empty', ...variables });
    const env = Object.fromEntries(given.map(([name, value]) => [name, inFiles(value)]));
    const refusal = (error: unknown): string => `refused: ${messageOf(error)}`;
    const ask = async (): Promise<string> => {
      const client = await connectPostgres({ url }, env);
      const { rows } = await client.query<{ seen: string }>(question);
      await closeClient(client);
      return rows[0]?.seen ?? '';
    };
    const program = join(process.env[toolchains.postgres] ?? '', 'psql');
    const psql = () => promisify(execFile)(program, ['-XAtwc', question, url], { env });
    return {
      ours: () => ask().catch(refusal),
      psql: () => psql().then(({ stdout }) => stdout.trim(), refusal),
    };
  }

  test.each<[string, Variables, string]>([
    [`${unnamed}/db`, {}, tls],
    [`${unnamed}/postgres`, {}, 'plain'],
    [`${remote}/db?sslmode=disable`, {}, 'plain'],
    [`${remote}/db?sslmode=require`, { PGSSLMODE: 'disable' }, tls],
    [`${remote}/db?sslmode=disable&sslmode=require`, {}, tls],
    [`${remote}/db`, { PGSSLMODE: 'disable' }, 'plain'],
    [`${remote}/db`, { PGSSLROOTCERT: '@ca.crt' }, tls],
    [`${unnamed}/db?sslmode=require`, { PGSSLROOTCERT: '@ca.crt' }, tls],
    [`${unnamed}/db?sslmode=verify-ca&sslrootcert=@ca.crt`, {}, tls],
    [`${named}/db?sslrootcert=@ca.crt&sslcrl=@none.crl`, { PGSSLMODE: 'verify-full' }, tls],
    [`${named}/db`, { PGSSLCERT: '@client.crt', PGSSLKEY: '@client.key' }, `${tls} /CN=client`],
    [`${named}/db`, { HOME: '@identified' }, `${tls} /CN=client`],
    [`${named}/db`, { PGSSLMAXPROTOCOLVERSION: 'TLSv1.2' }, 'TLSv1.2'],
    [`${named}/postgres?dbname=db&application_name=a+b`, { PGAPPNAME: 'c' }, `${tls} a+b`],
    [
      `${named}/`,
      { PGDATABASE: 'db', PGAPPNAME: 'c', PGOPTIONS: '-c work_mem=1MB' },
      `${tls} c 1MB`,
    ],
    [`${named}/db?options=-c%20work_mem%3D1MB&connect_timeout=9&keepalives=0`, {}, `${tls} 1MB`],
    [`${named}/db?target_session_attrs=read-write&gssencmode=disable`, {}, tls],
    [`${named}/db?target_session_attrs=primary`, {}, tls],
  ])('the store connects to %s with %j just as psql does', async (place, variables, seen) => {
    const { ours, psql } = clients(place, variables);
    expect([await ours(), await psql()]).toEqual([seen, seen]);
  });

  const readOnly = { PGOPTIONS: '-c default_transaction_read_only=on' };

  test.each<[string, Variables, string]>([
    [`${named}/db?sslmod=verify-full`, {}, '"sslmod" is not supported'],
    [`${named}/db?sslmode`, {}, '"sslmode" needs one "="'],
    [`${named}/db?sslmode=no-verify`, {}, 'sslmode must be one of'],
    [`${named}/db?sslmode=require`, { PGSSLROOTCERT: '@other.crt' }, 'is not trusted'],
    [`${named}/db?sslmode=require`, { HOME: '@distrusting' }, 'is not trusted'],
    [`${named}/db?sslmode=verify-ca`, {}, 'needs sslrootcert'],
    [`${named}/db?sslmode=verify-full`, {}, 'Name its authority'],
    [`${unnamed}/db?sslmode=verify-full&sslrootcert=@ca.crt`, {}, 'does not match'],
    [`${named}/db?sslmode=require&sslrootcert=@ca.crt`, { PGSSLCRL: '@server.crl' }, 'revoked'],
    [`${named}/db?sslmode=require&sslcert=@client.crt`, {}, 'needs sslkey'],
    [`${named}/postgres?sslmode=require`, {}, 'rejects'],
    [`${named}/db?sslmode=prefer&sslnegotiation=direct`, {}, 'sslnegotiation=direct needs'],
    [`${named}/db`, { PGCHANNELBINDING: 'require' }, 'channel_binding'],
    [`${named}/db`, { PGGSSENCMODE: 'require' }, 'PGGSSENCMODE must be one of'],
    [`${named}/db`, { PGSERVICE: 'absent' }, 'PGSERVICE is not supported'],
    [`${named}/db?target_session_attrs=read-write`, readOnly, 'target_session_attrs'],
    [`${named}/db?connect_timeout=soon`, {}, 'connect_timeout'],
  ])('the store and psql both refuse the URL %s with %j', async (place, variables, reason) => {
    const { ours, psql } = clients(place, variables);
    expect(await ours()).toMatch(new RegExp(`^refused: .*${reason}`));
    expect(await psql()).toMatch(/^refused: /);
  });

  test.each<[string, Variables, string]>([
    [`${remote}/db`, {}, 'is not trusted'],
    [`${remote}/postgres?sslmode=prefer`, {}, 'rejects'],
    [`${named}/db?sslrootcert=@other.crt`, {}, 'is not trusted'],
    [`${named}/db?sslmode=require&sslrootcert=@absent.crt`, {}, 'absent.crt'],
    [`${named}/db?ssl=true`, {}, '"ssl" is not supported'],
    [`${named}/db?keepalives_count=3`, {}, '"keepalives_count" is not supported'],
    [`${named}/db`, { PGREQUIRESSL: '1' }, 'PGREQUIRESSL is not supported'],
    [`${named}/db`, { PGHOSTADDR: unnamed }, 'PGHOSTADDR is not supported'],
  ])('the store refuses %s with %j, which psql accepts', async (place, variables, reason) => {
    const { ours, psql } = clients(place, variables);
    expect(await ours()).toMatch(new RegExp(`^refused: .*${reason}`));
    expect(await psql()).not.toMatch(/^refused: /);
  });

  // psql has these options only since versions 16 and 17.
  test.each<[string, Variables, RegExp]>([
    [`${named}/db?sslnegotiation=postgres`, {}, /^TLS/],
    [`${remote}/db?sslnegotiation=postgres`, {}, /is not trusted/],
    [`${named}/db?sslcertmode=disable`, { HOME: '@identified' }, /^TLSv1.3$/],
    [`${named}/db?sslrootcert=system`, { SSL_CERT_FILE: '@ca.crt' }, /^TLS/],
    [`${named}/db?sslmode=require`, { PGSSLROOTCERT: 'system' }, /needs sslmode=verify-full/],
    [`${named}/db`, { PGREQUIREAUTH: 'scram-sha-256' }, /PGREQUIREAUTH is not supported/],
  ])('connecting the store to %s with %j gives %s', async (place, variables, seen) => {
    expect(await clients(place, variables).ours()).toMatch(seen);
  });
});
