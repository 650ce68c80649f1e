/** How OpenBao differs from Vault, with answers that three servers of 2.7.2 have given. */
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { vaultAdapter } from '../../../activities/members/adapters/vault-adapter.ts';
import { gatherFindings } from '../../../activities/preflight/findings.ts';
import { judge } from '../../../activities/preflight/site-checks.ts';
import { sealCheck } from '../../../activities/server/seal-check.ts';
import { findingText } from '../../../cli/text/plan-text.ts';
import { strictTerms } from '../../../core/migration/overrides.ts';
import { shellCredentials } from '../../../remote/shell-credentials.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { runCli } from '../../cli/run-cli.ts';
import { idleProcess } from '../../setup/idle-process.ts';
import { scratch } from '../../storage/families/hashicorp/raft-directories.ts';
import { standIn, vault, type Answers } from './stand-in-server.ts';

const { active, standby, cutOff } = JSON.parse(
  readFileSync('test/fixtures/hashicorp/openbao-2.7.answers.json', 'utf8'),
) as Record<'active' | 'standby' | 'cutOff', Answers>;

describe.each(['openbao', 'vault'] as const)('named as %s', (kind) => {
  async function accessTo(answers: Answers): Promise<ServerAccess> {
    return { kind, url: (await standIn(answers)).url, timeoutSeconds: 60 };
  }

  async function sealLine(
    text: string,
    { cwd = '/', env = {}, startedMs = Infinity },
  ): Promise<string> {
    const running = { pid: await idleProcess({ env }), cwd, startedMs };
    const config = { files: [{ path: 'openbao.hcl', text }] };
    const { findings, check } = gatherFindings();
    await judge(
      [sealCheck({ access: await accessTo(active), config, running })],
      strictTerms,
      check,
    );
    return findings.map(findingText).join();
  }

  test('a standby counts only while it reaches the active server', async () => {
    const view = async (answers: Answers) => vaultAdapter(await accessTo(answers)).view();
    expect(await view(active)).toMatchObject({ program: kind, role: 'leader', raftId: 's1' });
    expect(await view(standby)).toMatchObject({ role: 'follower', leader: 's1' });
    const earlier = {
      ...standby,
      'sys/leader': { raft_committed_index: 9, raft_applied_index: 9 },
    };
    expect(await view(earlier)).toMatchObject({ role: 'follower' });
    await expect(view(cutOff)).rejects.toThrow('307');
    const sealed = { 'sys/health': { initialized: true, sealed: true, version: '2.7.2' } };
    await expect(view(sealed)).rejects.toThrow('"bao operator unseal"');
  });

  test.for<[string, RegExp, number?]>([
    ['current_key = "file://key"', /ok .*has started with/],
    [`current_key = "${'k'.repeat(32)}"`, /ok .*has started with/],
    ['current_key = "file://key"', /warning.*key has changed/, 0],
    ['current_key = "file://lost"', /refused.*lost is missing/],
    ['current_key = "file://key" previous_key = "file://lost"', /refused.*lost is missing/],
    ['current_key = "file://lost" disabled = "true"', /refused.*remove the disabled/s],
    ['current_key = "file://line"', /refused.*invalid length 33/],
    ['current_key = "env://KEY"', /note .*not checked.*environment/],
    ['', /note .*not checked.*environment/],
  ])(
    'a static seal with %j gives %s [SITE-10]',
    async ([settings, expected, startedMs = Infinity]) => {
      const cwd = await scratch();
      await writeFile(join(cwd, 'key'), 'k'.repeat(32));
      await writeFile(join(cwd, 'line'), `${'k'.repeat(32)}\n`);
      const line = await sealLine(`seal "static" { ${settings} }`, { cwd, startedMs });
      expect(line).toMatch(expected);
      expect(line).not.toContain('k'.repeat(32));
    },
  );

  test('its environment selects a transit seal [SITE-10]', async () => {
    const at = async (sealed: boolean): Promise<string> =>
      (await standIn({ 'sys/seal-status': { sealed } })).url;
    const env = { BAO_SEAL_TYPE: 'transit', VAULT_ADDR: await at(true) };
    expect(await sealLine('', { env })).toMatch(/refused.*is sealed/);
    expect(await sealLine('', { env: { ...env, BAO_ADDR: await at(false) } })).toMatch(
      /note .*answers/,
    );
  });
});

test.for<[Record<string, string>, string | undefined]>([
  [{ BAO_TOKEN: 'bao', VAULT_TOKEN: 'vault' }, 'bao'],
  [{ VAULT_TOKEN: 'vault' }, 'vault'],
  [{ BAO_TOKEN: '', VAULT_TOKEN: 'vault' }, 'home'],
  [{ BAO_TOKEN_PATH: '~/named' }, 'named'],
  [{ BAO_TOKEN_PATH: '/dev/null' }, undefined],
])('a shell with %j has the token %s', async ([variables, token]) => {
  const HOME = await scratch();
  await writeFile(join(HOME, '.vault-token'), 'home');
  await writeFile(join(HOME, 'named'), 'named');
  const env = {
    ...variables,
    HOME,
    BAO_TOKEN_PATH: variables['BAO_TOKEN_PATH']?.replace('~', HOME),
  };
  expect((await shellCredentials('openbao', {}, env)).secrets.tokenFile).toBe(token);
});

test.for<[Answers, string]>([
  [standby, 'OpenBao 2.7 has only boltdb'],
  [vault(), 'runs Vault, and not OpenBao'],
])('init refuses WAL, and a server of Vault (%#)', async ([answers, reason]) => {
  const own = ['raft-dir', 'server-config', 'unit', 'agent-dir', 'agent-state-dir'].map(
    (name) => `--${name}=/{member}`,
  );
  const where = ['--url', (await standIn(answers)).url, '--dir', join(await scratch(), 'new')];
  expect((await runCli(['init', 'openbao', '--to=wal', ...where, ...own])).stderr).toContain(
    reason,
  );
});
