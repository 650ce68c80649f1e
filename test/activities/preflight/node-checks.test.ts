/** What a plan learns from the checks of hooks, and from the server itself [ROLL-2]. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { commandsNamedIn, outputFile } from '../../../core/text/output-file.ts';
import { serverPrograms } from '../../../activities/members/adapters/registry.ts';
import { gatherFindings } from '../../../activities/preflight/findings.ts';
import { runHookChecks } from '../../../activities/preflight/hook-checks.ts';
import { checkServer } from '../../../activities/preflight/server-checks.ts';
import { passedText } from '../../../core/migration/warnings.ts';
import { stopVerdict } from '../../../core/raft/stop-verdict.ts';
import { agentConfigSchema, hooksSchema } from '../../../schemas/agent-config.ts';
import { consul, nomad, standIn, vault } from '../members/stand-in-server.ts';
import { migrationInput, replica } from '../steps/machine-driver.ts';
import { families, planMachine } from './plan-machine.ts';

const checked = (script: string) => ({
  exec: ['false'],
  check: ['sh', '-c', script],
  showOutput: true,
});
const input = migrationInput('m1', {
  source: families.expand('boltdb:///r'),
  target: families.expand('wal:///r'),
});

test('a failed hook check refuses the migration, and an inconclusive check does not count as passed [ROLL-2]', async () => {
  const { plan } = await planMachine();
  const hooks = {
    stop: checked('echo it is down >&2; exit 77'),
    repoint: checked('echo no $QUORUMSHIFT_FAMILY >&2; exit 1'),
    start: checked('true'),
    probe: { ...checked('sleep 60'), timeoutSeconds: 1 },
    replace: checked('false'),
  };
  const findings = await plan({ hooks });
  expect(findings).toMatchObject([
    { ok: true, measured: 'not checked: whether the stop hook works: it is down' },
    { ok: false, measured: 'no sqlite' },
    { ok: false, measured: 'sh ran longer than 1 s and was killed' },
  ]);
  expect(passedText(findings)).toBe('0 of 3 checks passed, 1 could not be made');
  expect(await plan({ hooks, target: 'sqlite:///outside' })).toMatchObject([
    { check: 'paths allowed' },
  ]);
});

test.for([
  { header: '# mine', given: {}, isShown: false },
  { header: '# mine', given: { showOutput: true }, isShown: true },
  { header: "# Quorumshift's hooks for the server s", given: {}, isShown: true },
  {
    header: "# Quorumshift's hooks for the server s",
    given: { showOutput: false },
    isShown: false,
  },
])('a check with "$header" and $given shows its output: $isShown [OPS-7]', async (row) => {
  const { plan, context } = await planMachine();
  const { stateDir } = context.config;
  await mkdir(stateDir, { recursive: true });
  const script = join(stateDir, 'check');
  await writeFile(script, `#!/bin/sh\n${row.header}\necho its words >&2; exit 1`, { mode: 0o700 });
  const findings = await plan({
    hooks: { stop: { exec: ['true'], check: [script], ...row.given } },
  });
  const text = JSON.stringify(findings);
  expect(text.includes('its words')).toBe(row.isShown);
  const kept = commandsNamedIn(text, input.replica).map((command) =>
    readFile(join(stateDir, outputFile(input.replica, command)), 'utf8'),
  );
  expect(await Promise.all(kept)).toEqual(row.isShown ? [] : ['its words\n']);
});

test('in a rollback, the stop check gets the target’s family and the repoint check the source’s', async () => {
  const { context } = await planMachine();
  const hook = checked('echo $QUORUMSHIFT_DIRECTION $QUORUMSHIFT_FAMILY >&2; exit 1');
  const config = { ...context.config, hooks: hooksSchema.parse({ stop: hook, repoint: hook }) };
  const { findings, check } = gatherFindings();
  await runHookChecks(
    { ...context, config },
    { ...input, direction: 'back', hooks: ['stop', 'repoint', 'start'] },
    check,
  );
  expect(findings.map(({ measured }) => measured)).toEqual(['back wal', 'back boltdb']);
});

const cleanup = 'sys/storage/raft/autopilot/configuration';
const health = { initialized: true, sealed: false, version: '2.4.1' };
const leaves = { LeaveOnTerm: true };
const two = {
  'operator/raft/configuration': {
    Servers: [1, 2].map((n) => ({
      ID: `id-${n}`,
      Node: `s${n}`,
      Address: `127.0.1.${n}:8300`,
      Leader: n === 1,
      Voter: true,
    })),
  },
};

test.for([
  ['consul', consul('1.21.0'), /^$/],
  ['consul', consul('1.15.1'), /^refused .*1.15.1 has known defects; wal needs 1.15.2/],
  ['consul', consul('1.15.2'), /^warning .*experimental$/],
  ['consul', consul('1.21.0', leaves), /^refused .*leave_on_terminate.*never return$/],
  ['consul', consul('1.21.0', { ...leaves, RetryJoinLAN: ['s1'] }), /^$/],
  ['consul', consul('1.21.0', { SkipLeaveOnInt: false }), /^refused .*skip_leave_on_interrupt/],
  ['consul', consul('1.21.0', { BootstrapExpect: 5 }), /^$/],
  ['consul', { ...consul('1.21.0', { BootstrapExpect: 2 }), ...two }, /^$/],
  ['consul', { ...consul('1.21.0', { BootstrapExpect: 3 }), ...two }, /^refused .*2 of the 3/],
  [
    'nomad',
    { ...nomad('2.0.5', { Server: { DataDir: '', BootstrapExpect: 3 } }), ...two },
    /^refused .*degraded/,
  ],
  [
    'consul',
    { ...consul('1.21.0'), 'internal/acl/authorize': [200, '[{"Allow":false}]'] },
    /^refused the token/,
  ],
  ['nomad', nomad('2.0.5'), /^$/],
  ['nomad', nomad('2.0.5', { LeaveOnInt: true }), /^refused .*leave_on_interrupt/],
  [
    'nomad',
    nomad('2.0.5', { ...leaves, Consuls: [{ ServerAutoJoin: true }] }),
    /^warning .*in Consul$/,
  ],
  [
    'vault',
    { ...vault(), 'sys/health': { ...health, enterprise: false } },
    /^warning .*experimental$/,
  ],
  ['vault', { ...vault(), 'sys/health': health }, /^refused OpenBao 2.4 has only boltdb/],
  ['vault', { 'sys/health': [472, '{}'] }, /^refused .*DR secondary/],
  [
    'vault',
    { ...vault(), 'sys/capabilities-self': { capabilities: ['update'] } },
    /refused .*sys\/step-down/,
  ],
  [
    'vault',
    { ...vault(), [cleanup]: [403, ''] },
    /warning not checked: whether the server rejoins/,
  ],
  [
    'vault',
    {
      ...vault(),
      [cleanup]: {
        data: { cleanup_dead_servers: true, dead_server_last_contact_threshold: '1m0s' },
      },
    },
    /warning with cleanup_dead_servers.*1m0s/,
  ],
] as const)(
  'the preflight of a %s rollout to WAL passes, warns or refuses by the server’s version and settings (%#) [ROLL-2]',
  async ([kind, answers, expected]) => {
    const { url } = await standIn(answers);
    const clusters = { [replica.cluster]: { adapter: { kind, url } } };
    const config = agentConfigSchema.parse({ host: 'm', roots: ['/r'], clusters });
    const { findings, check } = gatherFindings();
    await checkServer(
      { config, families },
      { input: { ...input, standalone: null }, rollout: { stopLeader: false } },
      check,
    );
    const lines = findings
      .filter(({ check, remedy }) => remedy !== '' && check !== 'tested version')
      .map(({ ok, measured }) => `${ok ? 'warning' : 'refused'} ${measured}`);
    expect(lines.join('\n')).toMatch(expected);
  },
);

test.for([
  ['nomad', nomad('1.3.16'), 'Nomad 1.4 to 1.11, and not with Nomad 1.3'],
  ['nomad', nomad('1.4.0'), null],
  ['nomad', nomad('1.11.9'), null],
  ['nomad', nomad('2.0.5'), 'Nomad 1.4 to 1.11, and not with Nomad 2.0'],
  ['consul', consul('1.21.0'), 'Consul 1.7, and not with Consul 1.21'],
  [
    'vault',
    { ...vault(), 'sys/health': { ...health, version: '2.0.0' } },
    'OpenBao 2.7, and not with OpenBao 2.0',
  ],
] as const)(
  'a plan for %s warns of a version outside the tested range (%#)',
  async ([kind, answers, text]) => {
    const { url } = await standIn(answers);
    const clusters = { [replica.cluster]: { adapter: { kind, url } } };
    const config = agentConfigSchema.parse({ host: 'm', roots: ['/r'], clusters });
    const { findings, check } = gatherFindings();
    await checkServer({ config, families }, { input: { ...input, target: input.source } }, check);
    expect(findings.filter((one) => one.check === 'tested version')).toMatchObject(
      text === null ? [] : [{ status: 'warning', measured: `Quorumshift is tested with ${text}` }],
    );
  },
);

test.for([
  [{ allow: ['invalid-config'] }, [], false],
  [{ allow: ['leaves-cluster'] }, [], true],
  [{ allow: [] }, ['leaves-cluster'], true],
  [{ allow: [], warnsOnly: true }, [], true],
] as const)(
  'with the site options %j and the allow list %j, leave_on_terminate only causes a warning: %s [SITE-1]',
  async ([site, allow, ok]) => {
    const { url } = await standIn(consul('1.21.0', leaves));
    const clusters = { [replica.cluster]: { adapter: { kind: 'consul', url } } };
    const config = agentConfigSchema.parse({ host: 'm', roots: ['/r'], clusters });
    const { findings, check } = gatherFindings();
    const policy = { ...input.policy, allow: [...allow] };
    await checkServer({ config, families }, { input: { ...input, policy }, site }, check);
    const found = findings.find(({ override }) => override === 'leaves-cluster');
    expect([found?.ok, found?.remedy.includes('--allow leaves-cluster')]).toEqual([ok, !ok]);
  },
);

test('below bootstrap_expect servers, a member stops only for a rollback or an override [SITE-5]', async () => {
  const { url } = await standIn({ ...consul('1.21.0', { BootstrapExpect: 3 }), ...two });
  const raft = await serverPrograms.consul
    .adapter({ kind: 'consul', url, timeoutSeconds: 4 })
    .view();
  const question = { member: 's2', staysUp: false, isUnderWay: false, isRollback: false };
  const verdicts = [{}, { isRollback: true }, { mayBeShrunken: true }].map((more) =>
    stopVerdict({ raft, problem: null, hasAdapter: true }, { ...question, ...more }),
  );
  expect(verdicts.map(({ refusals }) => refusals.length)).toEqual([1, 0, 0]);
});
