/** `--discover` on one machine that enforces signed orders. Its groups have one voter each. */
import { execFileSync } from 'node:child_process';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { configuredAdapters } from '../../../activities/members/adapters/registry.ts';
import { readMember } from '../../../activities/members/read-member.ts';
import { parseInventory } from '../../../control/inventory/inventory-file.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { OpenResponse } from '../../../host/proto/gen/storage_host.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { readAgentConfig } from '../../../worker/agent/agent-configuration.ts';
import { machineContext } from '../../activities/steps/machine-driver.ts';
import { runCli } from '../../cli/run-cli.ts';
import { makeHostPlace } from '../../host/support/host-process.ts';
import { called, codeOf } from '../../host/support/host-session.ts';
import { Operator, started } from '../../host/support/hosts-of-a-test.ts';
import { families, OwnStorageProcess } from '../../host/support/own-storage-process.ts';
import { leaveFree } from '../../setup/full-disk.ts';
import { isLong } from '../../setup/long.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/migration-environment.ts';
import { ReadyProcesses } from '../support/ready-processes.ts';

async function startMachine() {
  const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
  const path = (name: string): string => join(place.directory, name);
  const server = await startTestServer();
  const processes = new ReadyProcesses();
  onTestFinished(async () => {
    await processes.killAll();
    await server.kill();
    await rm(place.directory, { recursive: true, force: true });
  });
  const [controlDir, keyDir] = [path('control'), path('keys')];
  const temporal = { TEMPORAL_ADDRESS: server.address, TEMPORAL_NAMESPACE: server.namespace };
  const env = { ...temporal, QUORUMSHIFT_CONTROL_DIR: controlDir, QUORUMSHIFT_KEY_DIR: keyDir };
  const cli = async (exitCode: number, ...args: string[]) => {
    const { code, stdout, stderr } = await runCli(args, { env });
    expect(code, `${stderr}${stdout.toString()}${processes.log}`).toBe(exitCode);
    return { stdout: stdout.toString(), stderr };
  };
  const write = async (name: string, content: object): Promise<string> => {
    await writeFile(path(name), JSON.stringify(content));
    return path(name);
  };
  await mkdir(path('data'));
  await cli(0, 'key', 'create', 'api');
  await cli(0, 'key', 'enroll', 'm1', '--out', path('m1-keys'));
  const exec = ['/bin/sh', '-c', 'cat "$0/$QUORUMSHIFT_CLUSTER.view"', place.directory];
  const agent = await write('agent.json', {
    host: 'm1',
    stateDir: path('state'),
    hostAdminSocket: place.adminSocket,
    roots: [path('data')],
    reserveBytes: 0,
    signing: { keyDir: path('m1-keys'), enforce: true },
    hostedReplicas: { adapter: { kind: 'exec', status: { exec } } },
  });
  const control = await write('control.json', { controlDir, keyDir });
  const [host] = await Promise.all([
    started(place),
    processes.start('agent', ['agent', '--config', agent], temporal),
    processes.start('control', ['control', '--config', control], temporal),
  ]);
  const report = (cluster: string, peers = ['p1']): Promise<string> =>
    write(`${cluster}.view`, {
      raftId: 'p1',
      role: 'leader',
      leader: 'p1',
      term: '1',
      commitIndex: '0',
      appliedIndex: '0',
      lastIndex: '0',
      members: peers.map((raftId) => ({ raftId, voter: true })),
      changePending: false,
    });
  const register = async (cluster: string, scheme: string, peers?: string[]): Promise<void> => {
    const named = {
      replica: { cluster, member: 'n1' },
      uri: `${scheme}://${path('data')}/${cluster}`,
    };
    await called((answer) =>
      host.client.register({ ...named, uris: undefined, create: true, client: 'test' }, answer),
    );
    await report(cluster, peers);
  };
  return { place, host, path, cli, write, report, register };
}

type Machine = Awaited<ReturnType<typeof startMachine>>;

/** Deletes the group as `braft::gc_raft_data` does, and follows the printed commands. */
async function deleteInSoak(
  { place, host, path, cli, write }: Machine,
  cluster: string,
): Promise<void> {
  const policy = await write('manual.json', {
    target: 'sqlite://{path}-new',
    soakSeconds: 0,
    finalize: 'manual',
    replica: { probeEverySeconds: 1 },
  });
  const start = ['fleet', 'start', 'f', '--discover', 'm1', '--policy', policy];
  await cli(0, ...start, '--until', 'finalize');
  const asked = { replica: { cluster, member: 'n1' }, client: 'test' };
  const request = () => called((answer) => host.client.delete({ ...asked, reason: 'gc' }, answer));
  const remove = `replica delete ${cluster}/n1 --reason unused`;
  const removal = [...remove.split(' '), '--yes', '--socket', place.adminSocket];

  // A node that has started again, or has only stopped, is not deleted.
  await expect(request().catch(codeOf)).resolves.toBe('replica.in-use');
  const { epoch } = await called<OpenResponse>((answer) =>
    host.client.open({ ...asked, protocolMajor: 1, opener: '', resumes: 0n }, answer),
  );
  await expect(request().catch(codeOf)).resolves.toBe('replica.in-use');
  await called((answer) => host.client.closeSession({ ...asked, epoch }, answer));
  await rm(path(`${cluster}.view`));
  expect((await cli(3, ...removal)).stderr).toContain('is in use');
  expect((await cli(3, ...start)).stderr).toContain('does not report its group');

  await expect(request().catch(codeOf)).resolves.toBe('replica.in-use');
  await eventually('the status names the deletion', async () =>
    (await cli(0, 'fleet', 'status', 'f')).stdout.includes(`quorumshift fleet skip f ${cluster}`),
  );
  expect((await cli(0, 'fleet', 'status', 'f')).stdout).toMatch(/you may .*skip/);
  await cli(0, 'fleet', 'skip', 'f', cluster);
  await eventually('the fleet ends', async () =>
    /"outcome": ?"partly"/.test((await cli(0, 'fleet', 'status', 'f', '--output', 'json')).stdout),
  );
  expect(await cli(0, ...start)).toEqual({
    stdout: 'nothing to migrate\n',
    stderr: expect.stringContaining(`on m1: quorumshift ${remove}`),
  });
  await cli(0, ...removal);
  const left = await readdir(path('data'), { recursive: true });
  expect(left.filter((name) => name.startsWith(cluster))).toEqual([cluster]);
}

test.skipIf(missing('temporal'))(
  'one entry and one command migrate the complete groups, and a later run finds new and deleted ones [ROLL-8] [ROLL-9] [CUT-24] [OPS-9]',
  { timeout: timeLimits.journey },
  async () => {
    const machine = await startMachine();
    const { place, host, path, cli, write, report, register } = machine;
    const policy = await write('policy.json', {
      target: 'sqlite://{path}-new',
      soakSeconds: 0,
      finalize: 'per-cluster',
    });
    const fleet = (exitCode: number, command: string, ...more: string[]) =>
      cli(exitCode, 'fleet', command, 'f', '--discover', 'm1', '--policy', policy, ...more);

    // The groups are younger than the agent, and fill more than one page.
    for (let i = 1; i <= 16; i += 1) await register(`born${i}`, 'sqlite');
    await register('kv', 'local', ['p1', 'p2']);
    const own = { cluster: 'own', member: 'n1' };
    const node = new OwnStorageProcess({
      client: host.client,
      replica: own,
      stateDir: path('state'),
      uri: `local://${path('data/own')}`,
    });
    onTestFinished(() => node.end());
    await node.start();
    await node.append(5n);
    await report('own');

    expect((await fleet(3, 'start')).stderr).toContain('kv: no replica was found for p2');

    const [silent, first] = await Promise.all([
      fleet(7, 'start', '--discover', 'm2', '--skip-incomplete'),
      fleet(0, 'start', '--skip-incomplete', '--id', 'one', '--timeout', '3m'),
      node
        .nextAsked()
        .then(() => node.close())
        .then(() => node.take()),
    ]);
    expect(silent.stderr).toContain('m2: its agent did not answer');
    expect(first.stderr).toContain('skipped 1 of 18 groups\n  kv: ');
    expect(first.stderr).toContain('1 to migrate, 16 already migrated\n16 members are');
    expect((await fleet(0, 'start', '--id', 'one')).stdout).toContain(
      'already started: rollout one of 1 cluster',
    );

    await new Operator(place).delete();
    expect((await fleet(0, 'start')).stdout).toBe('nothing to migrate\n');
    await register('young', 'local');
    const { stdout } = await cli(0, 'inventory', 'discover', 'm1');
    expect(parseInventory(families, stdout, 'stdout').clusters.slice(16)).toMatchObject([
      {
        cluster: 'own',
        members: [
          { host: 'm1', raftId: 'p1', source: families.expand(`sqlite://${path('data/own-new')}`) },
        ],
      },
      { cluster: 'young' },
    ]);

    // The entry covers no deleted replica, and all others stop together.
    const config = await readAgentConfig(path('agent.json'));
    const memberAdapter = configuredAdapters(config);
    expect(memberAdapter({ cluster: 'kv', member: 'n1' })).toBeNull();
    const context = {
      ...machineContext(nodeFileLayer, { root: place.directory, families }),
      config,
      memberAdapter,
    };
    const member = await readMember(context, {
      contractVersion,
      agentId: null,
      replica: own,
      withHosted: true,
    });
    expect(member.sharesProcessWith).toHaveLength(17);

    await deleteInSoak(machine, 'young');

    const keys = path('keys/trusted-keys');
    await writeFile(keys, (await readFile(keys, 'utf8')).replace(/^machine /m, 'revoked '));
    expect((await fleet(7, 'start')).stderr).toContain('revoked or not enrolled');
  },
);

test.skipIf(missing('temporal') || !isLong || !mayMount())(
  'a live replica leaves a full disk once the named amount is free, at its start and at finalize [SPACE-8]',
  { timeout: timeLimits.journey },
  async () => {
    const { path, cli, register } = await startMachine();
    const disk = path('data/kv');
    await mkdir(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'quorumshift-test', disk]);
    onTestFinished(() => void execFileSync('umount', ['--lazy', disk]));
    await register('kv', 'local');
    const uris = ['--source', `local://${disk}`, '--target', `local://${path('data/new')}`];
    const start = ['start', 'kv/n1', '--host', 'm1', ...uris, '--delete-source', '--wait'];
    await leaveFree(disk, 0);
    expect((await cli(8, ...start, '--allow', 'low-space')).stdout).toContain(
      'free at least 10 MiB',
    );
    await leaveFree(disk, 10);
    await cli(0, ...start);

    await leaveFree(disk, 0);
    expect((await cli(8, 'finalize', 'kv/n1', '--yes')).stderr).toContain('free at least 10 MiB');
    await leaveFree(disk, 10);
    await cli(0, 'resume', 'kv/n1');
    await cli(0, 'status', 'kv/n1', '--until', 'finalized');
    expect((await readdir(disk)).join()).not.toContain('retired');
  },
);
