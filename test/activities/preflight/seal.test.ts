/** Whether a Vault server could unseal itself again. e2e/hashicorp/lost-seal has real servers. */
import { expect, test } from 'vitest';

import type { Finding } from '../../../activities/contract.ts';
import { gatherFindings } from '../../../activities/preflight/findings.ts';
import { judge } from '../../../activities/preflight/site-checks.ts';
import { sealCheck } from '../../../activities/server/seal-check.ts';
import { strictTerms, warningTerms, type SiteTerms } from '../../../core/migration/overrides.ts';
import { isWarning } from '../../../core/migration/warnings.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { standIn, type Answers } from '../members/stand-in-server.ts';

const sealStatus = { type: 'transit', recovery_seal: true, t: 1, n: 1, progress: 0 };
const backends = (...all: boolean[]): Answers => ({
  'sys/seal-backend-status': {
    healthy: all.every(Boolean),
    backends: all.map((healthy) => ({ healthy })),
  },
});
const transit = (address: string, more = ''): string =>
  `seal "transit" {\n address = "${address}"\n token = "secret"\n ${more}\n}\n`;
const kms = 'seal "awskms" { kms_key_id = "k" }';

async function check(
  text: string | null,
  answers: Answers,
  terms: SiteTerms = strictTerms,
): Promise<Finding | undefined> {
  const { url } = await standIn({
    'sys/seal-status': sealStatus,
    'sys/leader': { is_self: true },
    ...answers,
  });
  const access = { kind: 'vault', url, timeoutSeconds: 60 } as const;
  const config = { files: [{ path: 'vault.hcl', text }] };
  const gathered = gatherFindings();
  await judge([sealCheck({ access, config, running: null })], terms, gathered.check);
  return gathered.findings[0];
}

const closed = async (): Promise<string> => `http://127.0.0.1:${await freePorts(1)}`;

test.for<[string, Answers | null, Answers, string]>([
  ['answers', { 'sys/seal-status': { sealed: false } }, backends(true), 'passed'],
  ['answers an older server', { 'sys/seal-status': { sealed: false } }, {}, 'unchecked'],
  [
    'refuses its server’s token',
    { 'sys/seal-status': { sealed: false } },
    backends(false),
    'failed',
  ],
  ['is sealed', { 'sys/seal-status': { sealed: true } }, backends(true), 'failed'],
  ['is down since its last test', null, backends(true), 'failed'],
  ['is behind a failing gateway', { 'sys/seal-status': [502, ''] }, backends(true), 'unchecked'],
])('a transit seal that %s is judged so [SITE-10]', async ([, ofSeal, ofServer, status]) => {
  const address = ofSeal === null ? await closed() : (await standIn(ofSeal)).url;
  expect(await check(transit(address), ofServer)).toMatchObject({ status });
});

test.for<[string, Answers, string]>([
  [kms, backends(true), 'passed'],
  [kms, backends(false), 'failed'],
  [kms, backends(false, true), 'passed'],
  [kms, {}, 'unchecked'],
  ['', { 'sys/seal-status': { ...sealStatus, type: 'shamir', recovery_seal: false } }, 'passed'],
])('with %j and %j, the server’s own report decides [SITE-10]', async ([text, answers, status]) => {
  expect(await check(text, answers)).toMatchObject({ status });
});

test('a lost seal that the server can do without does not refuse [SITE-10]', async () => {
  const [address, well] = [await closed(), backends(true)];
  expect(await check(transit(address) + kms, well)).toMatchObject({ status: 'unchecked' });
});

test.for([
  ['2.7.0', '', 'failed'],
  ['2.7.0', 'plugin "kms" "awskms" { command = "aws" }', 'unchecked'],
  ['2.5.0', '', 'unchecked'],
] as const)(
  'a cloud seal of OpenBao %s with %j is %s [SITE-10]',
  async ([version, more, status]) => {
    const health = { initialized: true, sealed: false, version };
    expect(await check(`${kms}\n${more}`, { 'sys/health': health })).toMatchObject({ status });
  },
);

const shamir = { 'sys/seal-status': { ...sealStatus, type: 'shamir', recovery_seal: false } };

test.for<[string, Answers]>([
  [kms, backends(true)],
  ['', shamir],
])('a disabled seal beside %j is needed for a start too [SITE-10]', async ([other, answers]) => {
  const remedy: unknown = expect.stringContaining('remove the disabled seal');
  const { url } = await standIn({ 'sys/seal-status': { sealed: false } });
  for (const [address, status] of [
    [await closed(), 'failed'],
    [url, 'unchecked'],
  ] as const) {
    const json = JSON.stringify({ seal: [{ transit: [{ address, disabled: true }] }] });
    for (const text of [transit(address, 'disabled = "true"'), json])
      expect(await check(text + other, answers)).toMatchObject({ status, remedy });
  }
});

const standby = { 'sys/leader': { is_self: false } };

test.for<[string, string | null, Answers, boolean]>([
  ['a standby with an old success', kms, { ...standby, ...backends(true) }, false],
  ['a standby with an old failure', kms, { ...standby, ...backends(false) }, false],
  ['a version without a report', kms, {}, false],
  ['an unreadable configuration', null, shamir, false],
  ['a server that fails to answer', kms, { 'sys/seal-backend-status': [500, ''] }, true],
])(
  '%s is not checked, and warns only if that can change [SITE-10] [ROLL-2]',
  async ([, text, answers, warns]) => {
    const found = await check(text, answers);
    expect([found?.status, found && isWarning(found)]).toEqual(['unchecked', warns]);
  },
);

test('the refusal has an override, and only warns where other checks do [SITE-1]', async () => {
  const text = transit(await closed());
  expect((await check(text, {}))?.remedy).toContain('--allow unavailable-seal');
  for (const terms of [warningTerms, { allow: ['unavailable-seal'] } as const])
    expect(await check(text, {}, terms)).toMatchObject({ ok: true, status: 'warning' });
});

test('the seal gets no credential, and a finding shows none [SITE-10]', async () => {
  const { url, requests } = await standIn({ 'sys/seal-status': { sealed: true } });
  const found = await check(transit(url.replace('//', '//ann:secret@')), {});
  expect(requests).toEqual(['GET /v1/sys/seal-status']);
  expect(JSON.stringify(found)).not.toContain('secret');
});
