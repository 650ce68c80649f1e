import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { renewToken, lookUpExpiryMs } from '../../activities/members/adapters/token-expiry.ts';
import { checkCredentials } from '../../activities/preflight/token-checks.ts';
import { isUnchecked, isWarning } from '../../core/migration/warnings.ts';
import {
  consul,
  nomad,
  standIn,
  vault,
  type Answers,
} from '../activities/members/stand-in-server.ts';
import { freePort } from '../setup/free-ports.ts';
import { missing, toolchains } from '../setup/toolchain.ts';

const expiry = '2030-01-01T00:00:00Z';
const expiryMs = Date.parse(expiry);
const granted = { auth: { lease_duration: 60 } };

async function writeToken(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-token-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const tokenFile = join(directory, 'token');
  await writeFile(tokenFile, 'secret');
  return tokenFile;
}

test.each<[string, object, Answers[string], number, number | null]>([
  ['a periodic token lasts', { period: 60 }, granted, 1, null],
  ['another token is not renewed', {}, granted, 0, expiryMs],
  [
    'a maximum still ends it',
    { period: 60, creation_time: 5, explicit_max_ttl: 95 },
    granted,
    1,
    100_000,
  ],
  ['a refused renewal leaves its expiry', { period: 60 }, [403, ''], 1, expiryMs],
])('in an agent that renews tokens, %s', async (...[, data, answer, renewals, endMs]) => {
  const tokenFile = await writeToken();
  const { url, requests } = await standIn({
    'auth/token/lookup-self': { data: { expire_time: expiry, renewable: true, ...data } },
    'auth/token/renew-self': answer,
  });
  const access = { kind: 'vault', url, tokenFile, timeoutSeconds: 30 } as const;
  expect(await lookUpExpiryMs(access)).toBe(expiryMs);
  await renewToken(access).catch(() => null);
  expect(requests.filter((line) => line.includes('renew-self'))).toHaveLength(renewals);
  expect(await lookUpExpiryMs(access)).toBe(endMs);
});

const servers = { consul: consul('1.20.0'), nomad: nomad('1.9.0'), vault: vault() };

test.each<[keyof typeof servers, Answers[string], 'unchecked' | 'lasting']>([
  ['vault', [403, ''], 'unchecked'],
  ['consul', [500, 'No cluster leader'], 'unchecked'],
  ['consul', [401, 'ACL support disabled'], 'lasting'],
  ['nomad', [400, 'ACL support disabled'], 'lasting'],
  ['nomad', { ExpirationTime: null }, 'lasting'],
])('a token whose lookup %s answers with %j is %s', async (kind, answer, result) => {
  const lookups = { 'auth/token/lookup-self': answer, 'acl/token/self': answer };
  const { url } = await standIn({ ...servers[kind], ...lookups });
  const access = { kind, url, tokenFile: await writeToken(), timeoutSeconds: 30 };
  const findings = await checkCredentials(access, 'kv');
  expect(findings.map((one) => [one.check, isUnchecked(one)])).toEqual(
    result === 'unchecked' ? [['kv token', true]] : [],
  );
});

test.skipIf(missing('vault'))(
  'a real Vault renews the token of a periodic role, no other is prolonged, and a child has a warning',
  async () => {
    const address = `127.0.0.1:${await freePort()}`;
    const flags = [
      '-dev-no-store-token',
      '-dev-root-token-id=root',
      `-dev-listen-address=${address}`,
    ];
    const server = spawn(process.env[toolchains.vault] ?? '', ['server', '-dev', ...flags], {
      stdio: 'ignore',
    });
    onTestFinished(() => void server.kill('SIGKILL'));
    const url = `http://${address}`;
    const post = (path: string, body: object): Promise<Response> =>
      fetch(`${url}/v1/auth/token/${path}`, {
        method: 'POST',
        headers: { 'X-Vault-Token': 'root' },
        body: JSON.stringify(body),
      });
    const tokenOf = async (role: string, settings: object, own: object = { ttl: '1h' }) => {
      await expect.poll(async () => (await post(`roles/${role}`, settings)).ok).toBe(true);
      const made = await post(`create/${role}`, { policies: ['default'], ...own });
      const tokenFile = await writeToken();
      const { auth } = (await made.json()) as { auth: { client_token: string } };
      await writeFile(tokenFile, auth.client_token);
      const access = { kind: 'vault', url, tokenFile, timeoutSeconds: 30 } as const;
      const beforeMs = await lookUpExpiryMs(access);
      const lastsMs = await renewToken(access);
      const warned = (await checkCredentials(access, 'kv')).filter(isWarning);
      const isChild = warned.some(({ check }) => check === 'kv token parent');
      return { access, beforeMs, lastsMs, afterMs: await lookUpExpiryMs(access), isChild };
    };

    const periodic = await tokenOf('periodic', { token_period: 600, orphan: true });
    expect(periodic).toMatchObject({ lastsMs: 600_000, afterMs: null, isChild: false });
    const fixed = await tokenOf('fixed', {});
    expect(fixed).toMatchObject({ lastsMs: null, isChild: true });
    expect(Math.abs((fixed.afterMs ?? 0) - (fixed.beforeMs ?? 0))).toBeLessThan(60_000);
    const both = await tokenOf('both', { token_period: 900 }, { period: '10m' });
    expect(both).toMatchObject({ lastsMs: 900_000, afterMs: null });
    const own = await tokenOf('plain', {}, { period: '10m' });
    expect([own.lastsMs, await renewToken(own.access)]).toEqual([600_000, 600_000]);
    // Vault's default maximum is 32 days.
    expect(((own.afterMs ?? 0) - Date.now()) / 86_400_000).toBeCloseTo(32, 1);
    await post('roles/plain', { token_explicit_max_ttl: 300 });
    await renewToken(own.access);
    expect(await lookUpExpiryMs(own.access)).toSatisfy(
      (ms: number) => ms > Date.now() && ms < Date.now() + 302_000,
    );
    await post('roles/periodic', { token_explicit_max_ttl: 300 });
    await renewToken(periodic.access);
    expect(await lookUpExpiryMs(periodic.access)).toBeGreaterThan(Date.now());
  },
);
