/** What `migrate` and the plans tell an operator, from codes and fields. */
import { PassThrough } from 'node:stream';

import { describe, expect, onTestFinished, test, vi } from 'vitest';

import type { Finding } from '../../activities/contract.ts';
import { gatherFindings } from '../../activities/preflight/findings.ts';
import { checkServer } from '../../activities/preflight/server-checks.ts';
import { adviceFor } from '../../cli/migrate/text/advice.ts';
import { Display } from '../../cli/migrate/text/display.ts';
import { soakEvents } from '../../cli/migrate/text/wait-text.ts';
import { clusterPlanText } from '../../cli/text/cluster-text.ts';
import { errorRegistry, remedyFor } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { launcherVariable, migrateLauncher } from '../../core/migrate-launcher.ts';
import { futilityText } from '../../core/migration/compaction.ts';
import { checkStatus } from '../../core/migration/warnings.ts';
import { Peer } from '../../remote/peer.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { needsChoice } from '../../storage/binding/migration/loss-choice-error.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { clusterStatus } from '../../workflows/cluster/status.ts';
import { standIn, vault } from '../activities/members/stand-in-server.ts';
import { reports } from '../workflows/cluster-rows.ts';
import { cluster, edit, migration, nowMs } from '../workflows/situations.ts';

describe('a user of migrate', () => {
  const wait = { kind: 'failed', reason: '', remedy: 'Run "quorumshift rollback".', sinceMs: 0 };

  test('is warned of a seal only until the server itself reports its end', () => {
    const state = cluster();
    reports(state, 'n1', { phase: 'soak', soakProblem: 'sealed', isSealed: true });
    reports(state, 'n2', { phase: 'soak', soakProblem: 'sealed', isSealed: true });
    reports(state, 'n3', { phase: 'soak', soakProblem: 'the probe has failed' });
    for (const member of state.members) edit(member).stage = 'soaking';
    const events = soakEvents({ status: clusterStatus(state, nowMs) }, ['n1', 'n3']);
    expect(events.map(({ text }) => text).toSorted()).toEqual([
      'n1: the warning of its soak no longer applies',
      'n2: warning: sealed',
      'n3: warning: the probe has failed',
    ]);
  });

  test('gets the remedy of the code, with commands that the servers have', () => {
    expect(adviceFor({ ...wait, code: 'record.corrupt' })).toContain(
      `"${migrateLauncher} repair-record`,
    );
    const ofSteps =
      /^(fence|location|vault-db|target|site|hook|probe|record|instance|rollback|finalize|space)\./;
    const codes = Object.keys(errorRegistry).filter((code) => ofSteps.test(code));
    const advice = [...codes, 'unexpected'].map((code) => adviceFor({ ...wait, code }));
    expect(advice.filter((text) => /"quorumshift |--cancel|abandon|^$/.test(text))).toEqual([]);
  });

  test('is offered a loss through recover, and what was found is not rewritten', () => {
    vi.stubEnv(launcherVariable, '/agent.json');
    onTestFinished(() => void vi.unstubAllEnvs());
    const found = ['"quorumshift verify" is missing'];
    const { message } = needsChoice({ ...migration(), found, choices: ['target-lost'] });
    expect(message).toContain(`"${migrateLauncher} recover kv/n1 --accept target-lost"`);
    expect(message).toContain(found[0]);
  });

  test('gets the code of an error on a machine', async () => {
    const [there, back] = [new PassThrough(), new PassThrough()];
    const error = fail('fence.unexpected', { path: '/a', actual: 'it is gone' });
    const served = { look: () => Promise.reject(error) };
    const remote = new Peer(there, back, served);
    onTestFinished(() => remote.close());
    const { code, details, message } = error;
    await expect(new Peer<typeof served>(back, there, {}).call('look')).rejects.toMatchObject({
      code,
      details,
      message,
    });
  });

  test('sees a warning only until it is cleared', () => {
    const terminal = Object.assign(new PassThrough({ encoding: 'utf8' }), { isTTY: true });
    const display = new Display(terminal, 'xterm');
    const shownAfter = (...events: Parameters<Display['tell']>[0]): string => {
      display.show(`table ${(frames += 1)}`, events);
      return terminal.read();
    };
    let frames = 0;
    const well = { text: 'n1 is well', clears: 'n1' };
    expect(shownAfter(well)).not.toContain('well');
    expect(shownAfter({ text: 'n1 is sealed', topic: 'n1' })).toContain('sealed');
    expect(shownAfter(well).match(/n1 is \w+/g)).toEqual(['n1 is well']);
    expect(shownAfter(well).match(/n1 is \w+/g)).toEqual(['n1 is well']);
    display.end();
  });
});

describe('the plan of five servers', () => {
  function planWith(findings: readonly Finding[]): string {
    const order = ['n1', 'n2', 'n3', 'n4', 'n5'];
    const size = { mode: 'stopped', entries: '1', bytes: 1 } as const;
    const members = order.map((member) => ({
      member,
      host: member,
      findings,
      size,
      problem: null,
      isAway: false,
    }));
    return clusterPlanText({ order, refusals: [], members }, null);
  }

  async function planWithSeal(seal: object): Promise<string> {
    const { url } = await standIn({
      ...vault(),
      'sys/seal-status': { t: 3, n: 5, progress: 0, ...seal },
    });
    const clusters = { kv: { adapter: { kind: 'vault', url } } };
    const config = agentConfigSchema.parse({ host: 'm', roots: ['/r'], clusters });
    const families = defaultFamilies();
    const source = families.expand('boltdb:///r/raft');
    const { findings, check } = gatherFindings();
    await checkServer(
      { config, families },
      { input: { ...migration(), source, target: source } },
      check,
    );
    return planWith(findings);
  }

  test('says how many key holders are needed, and how often', async () => {
    expect(await planWithSeal({ type: 'shamir' })).toMatch(
      /plus the time to unseal.*3 of 5 key holders.*needed 5 times.*again for a rollback/s,
    );
    expect(await planWithSeal({ type: 'shamir', recovery_seal: true })).not.toContain(
      'key holders',
    );
    expect(await planWithSeal({ type: 'transit' })).not.toContain('key holders');
  });

  test('advises a snapshot before a compaction, and says if that gains nothing', () => {
    const compaction = { check: 'compaction', ok: true, measured: '', limit: '', remedy: '' };
    expect(planWith([compaction])).toContain('Save a snapshot');
    expect(planWith([])).not.toContain('snapshot');
    expect(
      [0, 5, 500].map((reclaimableBytes) => futilityText({ usedBytes: 1000, reclaimableBytes })),
    ).toEqual(['a compaction gains nothing', expect.stringContaining('almost nothing'), null]);
  });
});

test('a finalize that is refused is repeated, and not resumed [CUT-19]', () => {
  const advice = remedyFor(errorRegistry['location.missing'], 'migrate', 'beforeFinalize');
  expect(advice).toContain('Mount the disk, then finalize again.');
  const resuming = Object.entries(errorRegistry)
    .filter(([, error]) =>
      /(?<!not )\bresume\b/.test(remedyFor(error, 'installed', 'beforeFinalize')),
    )
    .map(([code]) => code);
  // These have something to resume even then, or never refuse a finalize.
  expect(resuming.toSorted()).toEqual([
    'host.too-old',
    'instance.staging',
    'migration.coordinated',
    'mirror.overtaken',
    'order.refused',
    'record.conflict',
    'record.reverted',
    'release.runs-open',
    'replica.paused-locally',
    'rollback.refused',
    'rollout.conflict',
    'run.interrupted',
    'site.dependent-down',
  ]);
});

test.each([
  ['passed', { ok: true, remedy: '' }],
  ['warning', { ok: true, remedy: 'renew it' }],
  ['unchecked', { ok: true, measured: 'not checked: the token', remedy: 'ask again' }],
  ['failed', { ok: false }],
  ['unchecked', { ok: true, status: 'unchecked', measured: 'no answer', remedy: '' }],
  ['passed', { ok: true, status: 'passed', measured: 'not checked: a path of that name' }],
  ['warning', { ok: true, status: 'failed' }],
] as const)(
  'a check counts as %s by its status, or by its texts if it has no status: %j',
  (status, check) => {
    expect(checkStatus(check)).toBe(status);
  },
);
