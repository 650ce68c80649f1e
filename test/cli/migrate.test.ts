/** The rules of `migrate` that need no machine. test/e2e/machines/ has its journeys. */
import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';

import { status } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { describe, expect, onTestFinished, test } from 'vitest';

import { blocksOf, flagsOf, unitOf } from '../../activities/server/server-settings.ts';
import { identity } from '../../cli/connection/identity.ts';
import { whyNotOwn } from '../../cli/migrate/find-job.ts';
import {
  destinationOf,
  firstNames,
  overridesOf,
  requireKnownNames,
  requireOneEach,
  requireOwnUrls,
} from '../../cli/migrate/options.ts';
import { mayHaveLostCommits } from '../../cli/migrate/run-directory.ts';
import { Display } from '../../cli/migrate/text/display.ts';
import { createSigningKey } from '../../control/signing/key-directory.ts';
import type { ProgramName } from '../../core/raft/programs.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import { openEntrance } from '../../remote/machine/tunnel-entrance.ts';
import { Disconnected, Peer } from '../../remote/peer.ts';
import { rootCommand } from '../../remote/root-shell.ts';
import { temporalGateway } from '../../remote/temporal-gateway.ts';
import { proxyChannelArgs } from '../../worker/temporal/grpc-proxy.ts';

describe('SSH', () => {
  test.for(['-oProxyCommand=x', 'a@-x', 'a b', 'a;b', '$(a)', 'a\nb', ''])(
    'refuses the name %j',
    (name) => {
      expect(() => rootCommand(name, 'true')).toThrow('not an SSH destination');
    },
  );

  test('passes a script through the login shell unchanged', () => {
    const script = `echo 'a  "b"' $HOME \\ \`c\`; d`;
    const words = `set -- ${rootCommand('admin@vault-1', script).at(-1)}; printf %s "$4"`;
    expect(execFileSync('sh', ['-c', words]).toString()).toBe(script);
  });

  test.for([
    [['admin@a'], '10.0.0.2', 'admin@10.0.0.2'],
    [['a'], '[fd00::2]', 'fd00::2'],
    [['ssh://admin@a:2222'], 'b', 'ssh://admin@b:2222'],
    [['admin@a', 'n2=root@alias'], 'b', 'root@alias'],
    [['admin@a', '10.0.0.2=root@alias'], '10.0.0.2', 'root@alias'],
  ] as const)('with the option %j reaches the address %s as %s', ([ssh, address, expected]) => {
    expect(destinationOf({ ssh }, 'n2', address)).toBe(expected);
  });

  test('calls pass a login greeting, cannot be read on the way, and fail when the connection ends', async () => {
    const [there, back] = [new PassThrough(), new PassThrough()];
    back.write('Welcome\nno line feed');
    let recorded = '';
    there.on(
      'data',
      (bytes) => (recorded += `${bytes}${Buffer.from(String(bytes), 'base64').toString()}`),
    );
    const served = { twice: async (n: number) => 2 * n, never: () => new Promise(() => {}) };
    const remote = new Peer(there, back, served);
    const local = new Peer<typeof served>(back, there, {});
    const waiting = local.call('never');
    expect(await local.call('twice', 2)).toBe(4);
    expect(recorded).toContain('quorumshift-key');
    expect(recorded).not.toContain('twice');
    remote.close();
    await expect(waiting).rejects.toThrow(Disconnected);
  });
});

describe('refusals', () => {
  test('keep another operator, and a command with another goal, from changing an open migration', () => {
    const job = { goal: 'vault --to wal', operator: identity(), runId: 'lost' };
    const options = { program: 'vault', output: 'text' } as const;
    expect(whyNotOwn(job, options)).toBeNull();
    expect(whyNotOwn(job, { ...options, compact: true })).toContain('roll it back first');
    expect(whyNotOwn({ ...job, operator: 'ann@a' }, options)).toMatch(/ann@a.*--take-over/);
    expect(whyNotOwn({ ...job, operator: 'ann@a' }, { ...options, takeOver: true })).toBeNull();
  });
});

describe('output', () => {
  test('to a pipe has one line each time that an event begins', () => {
    const pipe = new PassThrough({ encoding: 'utf8' });
    const display = new Display(pipe);
    for (const text of ['up', 'up', 'down', 'up'])
      display.show('table', [{ text, isInTable: true }]);
    expect(pipe.read()).toMatch(/^\S+ up\n\S+ down\n\S+ up\n$/);
  });

  test.for([
    ['win32', 'migrate vault --ssh m1', /Windows; run it in WSL/],
    ['darwin', 'migrate vault', /without --ssh cannot run on macOS/],
    ['darwin', 'migrate vault --ssh m1 --cluster /', /never been run on a Mac/],
    ['darwin', 'enroll vault --ssh m1', /macOS; run it on the control machine/],
  ] as const)('on %s for "%s" says what works on that platform', ([platform, words, text]) => {
    const asOther = `data:text/javascript,Object.defineProperty(process,"platform",{value:"${platform}"})`;
    const args = ['--import', asOther, 'bin/quorumshift.mjs', ...words.split(' ')];
    expect(() => execFileSync(process.execPath, args, { stdio: 'pipe' })).toThrow(text);
  });
});

describe('discovery', () => {
  function listeners(program: ProgramName, text: string, ...argv: string[]) {
    const blocks = [...blocksOf(text), flagsOf(argv)];
    return serverProcesses[program].listeners(
      new Map(blocks.flat()),
      blocks.map((one) => new Map(one)),
    );
  }

  test('keeps the listeners of Vault apart, and skips comments and texts', () => {
    const text = `# listener "tcp" { tls_disable = 1 }
      api_addr = "https://a:8200" /* } */
      note = <<EOT
        } {
      EOT
      listener "tcp" { address = "[::]:443", tls_cert_file = "/c.pem" }
      listener "tcp" { tls_disable = "true" }`;
    expect(listeners('vault', text)).toEqual([
      { host: '[::]', port: 443, tls: { caFile: '', certFile: '/c.pem' } },
      { host: '', port: 8200 },
    ]);
  });

  test('reads JSON, and prefers flags', () => {
    const text =
      '{"retry_join":["a"],"client_addr":"b","ports":[{"http":-1,"https":1}],"ca_file":"/ca"}';
    expect(listeners('consul', text, '--client', 'c', '-https-port=2')).toEqual([
      { host: 'c', port: 2, tls: { caFile: '/ca', certFile: '' } },
    ]);
    expect(listeners('nomad', 'bind_addr = "d"')).toEqual([{ host: 'd', port: 4646 }]);
  });

  test('takes the port from an address template', () => {
    const text = String.raw`listener "tcp" { address = "{{ \"127.0.0.2\" }}:23061", tls_disable = true }`;
    expect(listeners('vault', text)).toMatchObject([{ port: 23_061 }]);
  });

  test.for(['storage', 'backend', 'ha_storage'])(
    'finds the id of Vault in the block %s',
    (block) => {
      const settings = new Map(blocksOf(`${block} "raft" { node_id = "east" }`).flat());
      expect(serverProcesses.vault.ownId?.settings.map((name) => settings.get(name))).toContain(
        'east',
      );
    },
  );

  test('takes only units of the system', () => {
    expect(unitOf('0::/system.slice/system-kv.slice/kv@1.service\n')).toBe('kv@1');
    expect(unitOf('2:cpu:/\n1:name=systemd:/system.slice/vault.service\n')).toBe('vault');
    expect(unitOf('0::/user.slice/user@7.service/app.slice/vault.service')).toBeUndefined();
    expect(unitOf('0::/system.slice/docker-1.scope')).toBeUndefined();
  });

  test('is overridden for one server or for all', () => {
    const options = { unit: ['n2=b', 'a'], raftDir: ['/x=y'] };
    expect(overridesOf(options, 'n1')).toEqual({ unit: 'a', raftDir: '/x=y' });
    expect(overridesOf(options, 'n2').unit).toBe('b');
    expect(() => requireKnownNames(options, ['n1'])).toThrow('"n2"');
    expect(overridesOf(options, ...firstNames({ ssh: ['n2=root@10.0.0.2'] })).unit).toBe('b');
    expect(() => requireOneEach(options)).not.toThrow();
    expect(() => requireOneEach({ raftDir: ['/a', '/b'] })).toThrow('--raft-dir <server>=');
  });

  test('refuses the address of a load balancer', () => {
    expect(() => requireOwnUrls(['https://lb', 'https://lb'])).toThrow('not at https://lb');
    expect(() => requireOwnUrls(['http://[::1]', 'http://[::1]', 'http://a'])).not.toThrow();
  });
});

test('the tunnel carries only the agent’s calls for its own queues', async () => {
  const arrived: string[] = [];
  const clientOf = ({ address, secret }: { address: string; secret: string }) => {
    const channelArgs = proxyChannelArgs(address);
    const connection = Connection.lazy({
      address,
      metadata: { secret },
      channelArgs,
      interceptors: [],
    });
    onTestFinished(() => connection.close());
    return new Client({ connection });
  };
  const temporal = await openEntrance(async ({ method }) => {
    arrived.push(method);
    return '';
  });
  const gateway = temporalGateway(clientOf(temporal), 'm1');
  const entrance = await openEntrance(gateway.temporal);
  for (const { close } of [temporal, entrance]) onTestFinished(close);
  const poll = (secret: string, name: string, namespace = 'default') =>
    clientOf({ ...entrance, secret }).workflowService.pollActivityTaskQueue({
      namespace,
      taskQueue: { name },
    });

  const denied = { code: status.PERMISSION_DENIED };
  for (const wrong of ['', temporal.secret])
    await expect(poll(wrong, 'host-m1')).rejects.toMatchObject({ code: status.UNAUTHENTICATED });
  await expect(poll(entrance.secret, 'host-m2')).rejects.toMatchObject(denied);
  await expect(poll(entrance.secret, 'host-m1', 'other')).rejects.toMatchObject(denied);
  const start = { method: 'StartWorkflowExecution', body: '', timeoutMs: 60_000 };
  expect(await gateway.temporal(start)).toMatchObject(denied);
  await poll(entrance.secret, 'host-m1');
  expect(arrived).toEqual(['PollActivityTaskQueue']);
});

test('only on macOS is a run from before the last boot replaced', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-run-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await createSigningKey(directory);
  const lost = (platform: NodeJS.Platform, bootMs: number): boolean =>
    mayHaveLostCommits(directory, { platform, bootMs });
  const later = Date.now() + 60_000;
  expect([lost('darwin', later), lost('darwin', 0), lost('linux', later)]).toEqual([
    true,
    false,
    false,
  ]);
});
