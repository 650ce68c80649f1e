/** What only a store in PostgreSQL meets: lost connections, passwords and TLS. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chownSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';

import { Client } from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';

import { verifyStore } from '../../control/audit/audit-verification.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { postgresSchema } from '../../schemas/control-config.ts';
import { runCli } from '../cli/run-cli.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { freePort } from '../setup/free-ports.ts';
import { missing } from '../setup/toolchain.ts';
import { alter, auditFact, locationOf, postgresStores } from './open-store.ts';

/** A relay to the server, which cuts the connection at the next commit when it is told to. */
async function relay(port: number) {
  const next: { cut: 'before' | 'after' | null } = { cut: null };
  const server = createServer((client) => {
    const upstream = connect(port, '127.0.0.1').setNoDelay();
    let dropsAnswer = false;
    client.setNoDelay().on('data', (bytes: Buffer) => {
      const cut = bytes.includes('COMMIT\0') ? next.cut : null;
      if (cut !== null) next.cut = null;
      dropsAnswer = cut === 'after';
      if (cut === 'before') client.destroy();
      else upstream.write(bytes);
    });
    upstream.on('data', (bytes: Buffer) => (dropsAnswer ? client.destroy() : client.write(bytes)));
    client.on('error', () => {}).on('close', () => upstream.destroy());
    upstream.on('error', () => {}).on('close', () => client.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { next, port: (server.address() as AddressInfo).port };
}

function urlOf(controlDir: string): URL {
  return new URL(locationOf(controlDir).postgres?.url ?? '');
}

test.each([
  ['postgres://qs@a:5432,b:5432/qs', true],
  ['postgres://a,b/qs', true],
  ['postgres:///qs?host=a,b', true],
  ['postgres://q,s@a/q,s?application_name=a,b', false],
])('the URL %s is refused for having several hosts: %s', (url, isRefused) => {
  const message = postgresSchema.safeParse({ url }).error?.issues[0]?.message;
  expect(message).toEqual(isRefused ? expect.stringContaining('only one is supported') : undefined);
});

describe.skipIf(missing('postgres'))('a store in PostgreSQL', () => {
  const { withStore, server } = postgresStores();

  test.each(['before', 'after'] as const)(
    'a connection that is lost just %s a commit neither loses nor doubles the change',
    (when) =>
      withStore(async (direct, controlDir) => {
        const { next, port } = await relay((await server()).port);
        const url = Object.assign(urlOf(controlDir), { port }).href;
        const store = await openControlStore({ controlDir, postgres: { url } });
        const cut = async <Result>(change: () => Promise<Result>) => {
          next.cut = when;
          const result = await change();
          expect(next.cut).toBeNull();
          return result;
        };
        const line = await cut(() => store.audit.append(auditFact('a')));
        expect(await direct.audit.page({ limit: 10 })).toEqual([line]);
        const given = { name: 'ci', role: 'view', createdBy: 'alice', expiresAt: null } as const;
        const { secret } = await cut(() => store.tokens.create(given));
        expect(await direct.tokens.verify(secret)).not.toBeNull();
        const operation = { principal: 'p', key: 'k', payload: 'x' };
        expect(await cut(() => store.operations.begin(operation))).toEqual({ kind: 'fresh' });
        await store.close();
      }),
  );

  test('is not writable on a standby, and again once its name leads to a primary', () =>
    withStore(async (store, controlDir) => {
      const url = urlOf(controlDir);
      const admin = new Client({ connectionString: url.href });
      await admin.connect();
      onTestFinished(() => admin.end());
      const setReadOnly = (value: string) =>
        admin.query(
          `ALTER DATABASE "${url.pathname.slice(1)}" SET default_transaction_read_only = ${value}`,
        );
      expect(await store.health.isWritable()).toBe(true);
      await setReadOnly('on');
      await admin.query(`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
        WHERE datname = current_database() AND pid <> pg_backend_pid()`);
      expect(await store.health.isWritable()).toBe(false);
      expect(await store.audit.page({ limit: 1 })).toEqual([]);
      await setReadOnly('off');
      await eventually('a primary', () => store.health.isWritable());
    }));

  test('while its server is down it says so, and afterwards it continues with every line', () =>
    withStore(async (store, controlDir) => {
      await store.audit.append(auditFact('a'));
      await (await server()).kill();
      const down = { code: 'store.unavailable', message: expect.stringContaining(store.place) };
      await expect(openControlStore(locationOf(controlDir))).rejects.toMatchObject(down);
      await (await server()).restart();
      await eventually('the store', () => store.audit.append(auditFact('b')).catch(() => null));
      expect(await verifyStore(store)).toMatchObject({ ok: true, lines: 2 });
    }));

  test('a change that gives up its wait for the lock leaves no backend waiting', () =>
    withStore(async (store, controlDir) => {
      // As a commit does that waits for a synchronous standby.
      const holder = new Client({ connectionString: urlOf(controlDir).href });
      await holder.connect();
      await holder.query('SELECT pg_advisory_lock(124740486915700)');
      await expect(store.audit.append(auditFact('a'))).rejects.toThrow('lock timeout');
      expect((await holder.query('SELECT pid FROM pg_locks WHERE NOT granted')).rows).toEqual([]);
      await holder.end();
    }));

  test('a database without a store, and one of a newer release, are refused', () =>
    withStore(async (_, controlDir) => {
      const postgres = { url: await (await server()).createDatabase('none') };
      const none = openControlStore({ controlDir, postgres, create: false });
      await expect(none).rejects.toThrow('the database holds no store');
      alter(controlDir, 'UPDATE store_version SET version = 999');
      await expect(openControlStore(locationOf(controlDir))).rejects.toThrow('it has version 999');
    }));

  test('a command without the configuration creates no SQLite store in its directory', () =>
    withStore(async (store, controlDir) => {
      const moved = { code: 'store.moved', message: expect.stringContaining(store.place) };
      for (const create of [true, false]) {
        await expect(openControlStore({ controlDir, create })).rejects.toMatchObject(moved);
      }
      await (await openControlStore(locationOf(controlDir))).close();
    }));

  test('a server without TLS is used only on loopback, or with sslmode=disable', () =>
    withStore(async (_, controlDir) => {
      const local = urlOf(controlDir).href;
      // This address reaches the test's server too, but is not one of loopback.
      const remote = local.replace('127.0.0.1', '0.0.0.0');
      const file = join(controlDir, 'control.yaml');
      const list = async (url: string, env = {}): Promise<string> => {
        writeFileSync(file, JSON.stringify({ controlDir, postgres: { url } }));
        return (await runCli(['token', 'list', '--control-config', file], { env })).stderr;
      };
      expect(await list(`${local}?sslmode=prefer`)).toBe('');
      expect(await list(`${remote}?sslmode=disable`)).toBe('');
      for (const url of [remote, `${remote}?sslmode=`, `${local}?sslmode=require`])
        expect(await list(url)).toContain('does not offer TLS');
      expect(await list(remote, { PGSSLMODE: 'allow' })).toContain('does not offer TLS');
      expect(await list(local, { PGSSLMODE: 'on' })).toContain('PGSSLMODE must be one of');
      expect(await list(`${local}?channel_binding=yes`)).toContain('channel_binding must be');
    }));

  test.skipIf(missing('openssl'))('TLS is verified, and no password is ever shown', () =>
    withStore(async (_, controlDir) => {
      const postgres = await server();
      const inServer = (name: string) => join(postgres.directory, name);
      const password = 'se cr%et/@#';
      alter(controlDir, `CREATE ROLE guarded LOGIN SUPERUSER PASSWORD '${password}'`);
      const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost'.split(' ');
      const [key, certificate] = [inServer('server.key'), inServer('server.crt')];
      execFileSync('openssl', [...request, '-keyout', key, '-out', certificate], { stdio: 'pipe' });
      const { uid, gid } = statSync(postgres.directory);
      chownSync(key, uid, gid);
      appendFileSync(inServer('postgresql.conf'), 'ssl = on\n');
      const rules = 'hostssl all guarded all scram-sha-256\nhost all guarded all reject\n';
      writeFileSync(inServer('pg_hba.conf'), rules + readFileSync(inServer('pg_hba.conf'), 'utf8'));
      await postgres.kill();
      await postgres.restart();

      const passwordFile = join(controlDir, 'password');
      writeFileSync(passwordFile, `\ufeff${password}\n`);
      const plain = `postgres://guarded@localhost:${postgres.port}${urlOf(controlDir).pathname}`;
      const url = `${plain}?sslmode=verify-full&sslrootcert=${certificate}`;
      const open = async (given: { url: string; passwordFile?: string }) =>
        (await openControlStore({ controlDir, postgres: given })).close();
      await open({ url, passwordFile });
      await open({ url: plain, passwordFile });
      await open({ url: `${plain}?sslmode=require`, passwordFile });
      await expect(open({ url })).rejects.toThrow('it requires a password');
      const untrusted = { url: `${plain}?sslmode=verify-full`, passwordFile };
      await expect(open(untrusted)).rejects.toThrow('self-signed');
      await expect(open({ url: `${plain}?sslrootcert=system`, passwordFile })).rejects.toThrow(
        'self-signed',
      );
      const bound = `${url}&channel_binding=require`;
      await open({ url: bound, passwordFile });
      // This user is let in without a password, as a server in between would do.
      await expect(open({ url: bound.replace('guarded', postgres.user) })).rejects.toThrow(
        'channel_binding',
      );

      const file = join(controlDir, 'control.yaml');
      const list = async (given: string, PGPASSWORD = '') => {
        writeFileSync(file, JSON.stringify({ controlDir, postgres: { url: given } }));
        const args = ['token', 'list', '--control-config', file];
        const { stdout, stderr } = await runCli(args, {
          env: { PGPASSWORD, SSL_CERT_FILE: certificate },
        });
        expect(`${stdout.toString('utf8')}${stderr}`).not.toContain('hunter');
        return stderr;
      };
      expect(await list(`${plain}?sslrootcert=system`, password)).toBe('');
      expect(await list(url, 'hunter2')).toContain('password authentication failed');
      for (const given of [url.replace('@', ':hunter/2@'), `${url}&password=hunter2`]) {
        expect(await list(given)).toContain('must not contain a password');
      }

      const setup = [
        'setup',
        'api',
        '--root',
        controlDir,
        '--address',
        `127.0.0.1:${await freePort()}`,
      ];
      const refused = await runCli([...setup, '--postgres', url.replace('@', ':hunter2@')]);
      expect(`${refused.code} ${refused.stderr}`).toMatch(/^2 (?!.*hunter)/s);
      const options = ['--postgres', url, '--postgres-password-file', passwordFile];
      const { stdout } = await runCli([...setup, ...options]);
      expect(stdout.toString('utf8')).toMatch(/accepts\s+the\s+connection/);
    }),
  );
});
