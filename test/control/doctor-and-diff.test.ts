/** `doctor`, `inventory diff` and `inventory update`, against a real agent, as users run them. */
import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import proto from '@temporalio/proto';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { packageVersion } from '../../cli/package-version.ts';
import { HealthChecks } from '../../client/temporal/health-checks.ts';
import { searchAttributeNames } from '../../core/temporal/search-attributes.ts';
import { MigrationEnvironment, eventually } from '../e2e/support/migration-environment.ts';
import { ReadyProcesses } from '../e2e/support/ready-processes.ts';
import { runCli } from '../e2e/support/run-cli.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

interface Said {
  readonly checks: readonly { check: string; ok: boolean; measured: string; remedy: string }[];
  readonly differences: readonly { kind: string; replica: string; reported: string | null }[];
}

/** As the server's API has it: its int64 are objects. */
function duration(seconds: number) {
  return proto.google.protobuf.Duration.fromObject({ seconds });
}

describe.skipIf(missing('temporal'))('a machine and its inventory', () => {
  let environment: MigrationEnvironment;
  let inventory: string;

  beforeAll(async () => {
    environment = await MigrationEnvironment.create(await sharedTemporal());
    inventory = join(environment.root, 'inventory.yaml');
    await environment.start('agent');
    const source = await environment.unpack('full-1', 'a');
    const target = environment.uri('sqlite', 'b');
    await environment.client.start(environment.input({ source, target }));
    expect((await environment.outcome()).outcome).toBe('finalized');
  });

  afterAll(() => environment.close());

  /** With the environment's replica at `source`, and whatever else. */
  async function declare(source: string, more = ''): Promise<void> {
    const { host, replica } = environment;
    const member = `${replica.member}: { host: ${host}, source: "${source}" }`;
    const text = `version: 1\nclusters:\n  kv:\n    members:\n      ${member}\n${more}`;
    await writeFile(inventory, text);
  }

  async function ask(...args: string[]): Promise<{ code: number | null; said: Said }> {
    const { code, stdout, stderr } = await runCli(environment, [...args, '-o', 'json']);
    if (stdout === '') throw new Error(stderr);
    const said: Said = JSON.parse(stdout);
    return { code, said };
  }

  test('diff finds no difference if the replicas are where the inventory says', async () => {
    await declare(environment.uri('sqlite', 'b'));
    const { code, said } = await ask('inventory', 'diff', inventory);
    expect({ code, differences: said.differences }).toEqual({ code: 0, differences: [] });
  });

  test('diff reports replicas that are elsewhere, have no record, are unreachable or are undeclared', async () => {
    const { host } = environment;
    const other = `      other: { host: ${host}, source: "local:///other" }
  away:
    members:
      n1: { host: no-such-machine, source: "local:///away" }
`;
    await declare(environment.uri('local', 'a'), other);
    const { code, said } = await ask('inventory', 'diff', inventory);
    expect(code).toBe(4);
    const { member } = environment.replica;
    expect(said.differences).toMatchObject([
      {
        kind: 'elsewhere',
        replica: `kv/${member}`,
        reported: expect.stringMatching(/^sqlite:\/\/.*\/b/),
      },
      { kind: 'no-record', replica: 'kv/other' },
      { kind: 'unknown', replica: 'away/n1', note: expect.stringContaining('did not answer') },
    ]);

    await writeFile(
      inventory,
      `version: 1\nclusters: { kv: { members: { other: { host: ${host}, source: "local:///other" } } } }`,
    );
    const undeclared = await ask('inventory', 'diff', inventory);
    expect(undeclared.code).toBe(4);
    expect(undeclared.said.differences).toMatchObject([
      { kind: 'no-record', replica: 'kv/other' },
      { kind: 'undeclared', replica: `kv/${member}` },
    ]);
    const part = await ask('inventory', 'diff', inventory, '--clusters', 'kv');
    expect(part.code).toBe(0);
  });

  test('update writes the location after a migration, and keeps a member whose machine is down', async () => {
    const { host, replica } = environment;
    const target = environment.uri('sqlite', 'b');
    const away = `      away: { host: no-such-machine, source: "local:///away" } # as it was\n`;
    await declare(environment.uri('local', 'a'), away);
    const before = await readFile(inventory, 'utf8');
    const elsewhere = join(environment.root, 'new.yaml');
    const dry = await ask('inventory', 'update', inventory, '--dry-run');
    expect({ ...dry.said, code: dry.code }).toMatchObject({
      code: 7,
      written: false,
      moved: [{ replica: `kv/${replica.member}`, host, to: { log: target } }],
      unsettled: [{ replica: 'kv/away', kind: 'away' }],
    });
    expect(await readFile(inventory, 'utf8')).toBe(before);

    const after = before.replace(environment.uri('local', 'a'), target);
    await ask('inventory', 'update', inventory, '--output', elsewhere);
    expect(await readFile(inventory, 'utf8')).toBe(before);
    expect(await readFile(elsewhere, 'utf8')).toBe(after);
    await ask('inventory', 'update', inventory);
    expect(await readFile(inventory, 'utf8')).toBe(after);

    await declare(target);
    const again = await ask('inventory', 'update', inventory);
    expect({ ...again.said, code: again.code }).toMatchObject({
      code: 0,
      written: false,
      moved: [],
    });
  });

  test('diff requests hundreds of replicas in pages', async () => {
    const root = join(environment.stateDir, 'replicas', 'many');
    for (let i = 0; i < 100; i += 1) await mkdir(join(root, `n${i}`), { recursive: true });
    await declare(environment.uri('sqlite', 'b'));
    const { said } = await ask('inventory', 'diff', inventory);
    expect(said.differences.filter(({ kind }) => kind === 'undeclared')).toHaveLength(100);
  });

  test('doctor passes a working machine, and gives remedies for one that is down and for an open state directory', async () => {
    const { host, stateDir } = environment;
    const names = ['--host', `${host},no-such-machine`];
    await chmod(stateDir, 0o777);
    const { code, said } = await eventually('the control worker is listed', async () => {
      const answer = await ask('doctor', ...names);
      return answer.said.checks.some(({ check }) => check.startsWith('agent of')) && answer;
    });
    expect(code).toBe(8);
    const of = (name: string) => said.checks.find(({ check }) => check === name);
    expect(of('Temporal server')).toMatchObject({ ok: true });
    expect(of('search attributes')).toMatchObject({ ok: true });
    expect(of('control workers')).toMatchObject({ ok: true });
    expect(of(`agent of ${host}`)).toMatchObject({ ok: true });
    expect(of(`clock of ${host}`)).toMatchObject({ ok: true });
    expect(of(`release of ${host}`)).toMatchObject({ ok: true });
    expect(of('agent of no-such-machine')).toMatchObject({
      ok: false,
      remedy: expect.stringContaining('quorumshift agent'),
    });
    const directory = `permissions of the state directory of ${host}`;
    expect(of(directory)).toMatchObject({ ok: false, remedy: expect.stringContaining('chmod') });
    await chmod(stateDir, 0o700);
    const mended = await ask('doctor', '--host', host);
    expect(mended.said.checks.find(({ check }) => check === directory)).toMatchObject({ ok: true });
  });

  test('doctor of a later release names the control workers and agents to upgrade', async () => {
    const { temporal: client, host } = environment;
    const behind = async (version: string): Promise<string[]> =>
      (await new HealthChecks({ client, version }).run([{ host, agentId: null }]))
        .filter(({ ok, check }) => !ok && check.startsWith('release of'))
        .map(({ check }) => check);
    expect(await behind('99.0.0')).toEqual(['release of control workers', `release of ${host}`]);
    expect(await behind(packageVersion())).toEqual([]);
  });

  test('doctor names the machine whose agent lacks a family of the policy', async () => {
    const { host, data } = environment;
    const [inventory, policy] = [join(data, 'one.yaml'), join(data, 'lmdb.yaml')];
    const members = { n1: { host, raftId: 'n1', source: `local://${data}/one` } };
    await writeFile(inventory, JSON.stringify({ version: 1, clusters: { one: { members } } }));
    await writeFile(policy, JSON.stringify({ target: `lmdb://${data}/{cluster}-lmdb` }));
    const { said } = await ask('doctor', '--inventory', inventory, '--policy', policy);
    const of = (name: string) => said.checks.find(({ check }) => check === name);
    expect(of(`families loaded of ${host}`)).toMatchObject({ ok: true });
    expect(of(`family "lmdb" on ${host}`)).toMatchObject({ ok: false });
  });

  test('doctor names a missing namespace, with the command that creates it', async () => {
    const { code, said } = await ask('doctor', '--namespace', 'no-such-namespace');
    expect(code).toBe(8);
    expect(said.checks.at(-1)).toMatchObject({
      ok: false,
      remedy: expect.stringContaining('temporal operator namespace create'),
    });
  });

  test('doctor reports a namespace without search attributes and workers, with the command that registers them', async () => {
    const namespace = `bare-${process.pid}`;
    await environment.temporal.connection.workflowService.registerNamespace({
      namespace,
      workflowExecutionRetentionPeriod: duration(86_400),
    });
    const checks = await eventually('the namespace is there', async () => {
      const { said } = await ask('doctor', '--namespace', namespace, '--host', environment.host);
      return said.checks.length > 2 && said.checks;
    });
    const problems = checks.filter(({ ok }) => !ok).map(({ check }) => check);
    expect(problems).toEqual(['control workers', 'store worker']);
    const { remedy = '' } = checks.find(({ check }) => check === 'search attributes') ?? {};
    for (const name of searchAttributeNames)
      expect(remedy).toContain(`--name ${name} --type Keyword`);
  });

  test('doctor names two agents that share a machine name', async () => {
    const { host, root, configFile } = environment;
    const copied = {
      ...JSON.parse(await readFile(configFile, 'utf8')),
      stateDir: join(root, 'm2'),
    };
    await writeFile(join(root, 'copied.json'), JSON.stringify(copied));
    const processes = new ReadyProcesses();
    onTestFinished(() => processes.killAll());
    const command = ['agent', '--config', join(root, 'copied.json')];
    await processes.start('copied', command, environment.env);
    const found = await eventually('both are listed', async () => {
      const { said } = await ask('doctor', '--host', host);
      return said.checks.find(({ check }) => check === `one agent of the name ${host}`);
    });
    const ids = await Promise.all(
      ['state', 'm2'].map((name) => readFile(join(root, name, 'agent-id'), 'utf8')),
    );
    for (const id of ids) expect(found.measured).toContain(id.trim());
    expect(found).toMatchObject({ ok: false, remedy: expect.stringContaining('"host"') });
  });
});
