import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { CannotTransfer } from '../../../activities/members/adapters/member-adapter.ts';
import { configuredAdapters } from '../../../activities/members/adapters/registry.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { consul, nomad, standIn, vault, type Answers } from './stand-in-server.ts';

const token = 'the-secret';

async function adapterOf(kind: string, answers: Answers, socket?: string) {
  const directory = await mkdtemp(join(tmpdir(), 'members-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const tokenFile = join(directory, 'token');
  await writeFile(tokenFile, `${token}\n`);
  const { url, requests } = await standIn(answers, socket && join(directory, socket));
  const clusters = { kv: { adapter: { kind, url, tokenFile } } };
  const config = agentConfigSchema.parse({ host: 'h', roots: ['/data'], clusters });
  const adapter = configuredAdapters(config)({ cluster: 'kv', member: 'n1' });
  if (adapter?.transferLeadership == null) throw new Error('no adapter');
  return { view: adapter.view, transfer: adapter.transferLeadership, requests, tokenFile };
}

test('a server is asked through its Unix socket', async () => {
  const { view } = await adapterOf('consul', consul('1.20.1'), 'api');
  expect(await view()).toMatchObject({ raftId: 'id-2' });
});

test.for([
  ['consul', consul('1.20.1'), 'POST', 'operator/raft/transfer-leader'],
  ['nomad', nomad('2.0.5'), 'PUT', 'operator/raft/transfer-leadership'],
] as const)('%s reports its state, and transfers', async ([kind, answers, method, path]) => {
  const { view, transfer, requests } = await adapterOf(kind, { ...answers, [path]: {} });
  expect(await view()).toMatchObject({
    program: kind,
    raftId: 'id-2',
    role: 'follower',
    leader: 'id-1',
    term: '4',
    commitIndex: '9',
    appliedIndex: '8',
    lastIndex: '10',
  });
  await transfer('id-3');
  expect(requests.at(-1)).toBe(`${method} /v1/${path}?id=id-3 x-${kind}-token ${token}`);
});

test('only a missing route means that a leader cannot transfer', async () => {
  const old = await adapterOf('consul', consul('1.7.3'));
  await expect(old.transfer('id-3')).rejects.toBeInstanceOf(CannotTransfer);
  const denied = await adapterOf('consul', { 'operator/raft/transfer-leader': [403, ''] });
  await expect(denied.transfer('id-3')).rejects.not.toBeInstanceOf(CannotTransfer);
});

test('the active Vault server rates the others, and is the only one to step down', async () => {
  const [active, standby] = [
    await adapterOf('vault', vault(true)),
    await adapterOf('vault', vault()),
  ];
  const { raftId, members } = await active.view();
  expect([raftId, ...members.map(({ healthy }) => healthy)]).toEqual(['s1', true, true, false]);
  expect(await standby.view()).toMatchObject({ role: 'follower', leader: 's1' });
  await Promise.all([active.transfer('s2'), standby.transfer('s2')]);
  expect(active.requests.at(-1)).toContain('PUT /v1/sys/step-down');
  expect(standby.requests.join()).not.toContain('step-down');
});

test.for([
  [{ sealed: true }, /sealed: unseal it/],
  [{ initialized: false, sealed: true }, /not initialized/],
  [{ removed_from_cluster: true, sealed: true }, /removed/],
] as const)('a Vault server with %o says why it runs no Raft', async ([health, reason]) => {
  const answers = { 'sys/health': { initialized: true, version: '2.0.1', ...health } };
  await expect((await adapterOf('vault', answers)).view()).rejects.toThrow(reason);
});

test.for([
  ['an error', [500, `${'.'.repeat(290)}${token}`], /status 500/],
  ['a denial', [403, token], /denies \/v1\/agent\/self to the token in/],
  ['a text', [200, token], /not a JSON object/],
  ['the state of a client agent', { Stats: {}, token }, /no valid "Stats.raft"/],
] as const)('%s that repeats the token is reported without it', async ([, answer, reason]) => {
  const { view } = await adapterOf('consul', { 'agent/self': answer });
  const shown = inspect(await view().catch((error: unknown) => error));
  expect(shown).toMatch(reason);
  expect(shown).not.toContain(token.slice(0, 8));
});

test('the token file is read for each request, and its content is never shown', async () => {
  const { view, requests, tokenFile } = await adapterOf('consul', consul('1.7.3'));
  await writeFile(tokenFile, 'rotated');
  await view();
  expect(requests.at(-1)).toContain('rotated');
  await writeFile(tokenFile, `SecretID: ${token}\n`);
  await expect(view()).rejects.toThrow(
    /^the token file \S+ must contain one token and nothing else$/,
  );
  await rm(tokenFile);
  await expect(view()).rejects.toThrow(/token file \S+ cannot be read/);
});
