import { once } from 'node:events';
import { createServer } from 'node:net';

import { InterceptingCall, status, type Interceptor } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { expect, onTestFinished, test, vi } from 'vitest';

import { recentPollers } from '../../client/temporal/recent-pollers.ts';
import { callRetries } from '../../worker/temporal/call-retries.ts';
import { connectConfig } from '../../worker/temporal/connect-config.ts';
import { proxyChannelArgs } from '../../worker/temporal/grpc-proxy.ts';
import { withOwnSignal } from '../../worker/temporal/own-signal.ts';
import { variableWarnings } from '../../worker/temporal/temporal-variables.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { runCli } from '../cli/run-cli.ts';
import { freePort } from '../setup/free-ports.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';

/** gRPC by itself needs three minutes for so many, and longer for each further one. */
const tries = 11;

test.skipIf(missing('temporal'))(
  'a client keeps trying a server that is down, and reconnects soon after it returns',
  async () => {
    const server = await startTestServer();
    const client = await connectClient(server);
    onTestFinished(() => client.connection.close());
    await server.kill();
    let tried = 0;
    const balancer = createServer((socket) => {
      tried += 1;
      socket.resetAndDestroy();
    });
    await once(balancer.listen(Number(server.address.split(':')[1]), '127.0.0.1'), 'listening');
    onTestFinished(() => void balancer.close());

    const ask = () => client.workflowService.getSystemInfo({});
    const triedByNow = async () => {
      await expect(client.withDeadline(Date.now() + 100, ask)).rejects.toThrow(/./);
      return tried;
    };

    await expect.poll(triedByNow).toBeGreaterThanOrEqual(tries);
  },
);

test.skipIf(missing('temporal'))(
  'a call that outlives its connection and its server fails, and the process continues',
  async () => {
    const server = await startTestServer();
    onTestFinished(() => server.kill());
    const client = await connectClient(server);
    const run = await client.workflow.start('any', { workflowId: 'w', taskQueue: 'unserved' });
    const ended = run.result().catch((error: unknown) => error);
    await run.describe();
    await client.connection.close();
    await server.kill();
    expect(await ended).toMatchObject({ cause: { details: 'Channel has been shut down' } });
    await expect(client.workflowService.getSystemInfo({})).rejects.toThrow('has been shut down');
  },
);

test.skipIf(missing('temporal'))(
  'a namespace counts as missing only when the server has said so twice',
  async () => {
    const { address } = await sharedTemporal();
    let calls = 0;
    const counting: Interceptor = (options, next) => {
      calls += 1;
      return new InterceptingCall(next(options));
    };
    const [channelArgs, interceptors] = [proxyChannelArgs(address), [...callRetries, counting]];
    const connection = await Connection.connect({ address, channelArgs, interceptors });
    onTestFinished(() => connection.close());
    calls = 0;
    const client = new Client({ connection, namespace: 'not-there' });
    const started = client.workflow.start('any', { workflowId: 'w', taskQueue: 'unserved' });
    await expect(started).rejects.toThrow('Namespace not found');
    expect(calls).toBe(2);
  },
);

test.skipIf(missing('temporal'))(
  'the complete list of a queue has each of many workers',
  async () => {
    const connection = await Connection.connect({ address: (await sharedTemporal()).address });
    onTestFinished(() => connection.close());
    const client = new Client({ connection });
    const queue = { name: `polled-${process.pid}`, kind: 'workflow' } as const;
    const workers = Array.from({ length: 16 }, (_, i) => `worker-${i}`);
    for (const identity of workers) {
      const request = { namespace: 'default', taskQueue: { name: queue.name }, identity };
      const poll = () => connection.workflowService.pollWorkflowTaskQueue(request);
      connection.withDeadline(Date.now() + 60_000, poll).catch(() => {});
    }
    const listed = () => recentPollers(client, queue, { ofAllPartitions: true });
    await expect.poll(listed, { timeout: 30_000 }).toEqual(expect.arrayContaining(workers));
  },
);

test.skipIf(missing('temporal')).for(['the retry', 'its pause', 'no request'])(
  'a long poll that is aborted during %s ends',
  async (moment) => {
    const { address, namespace } = await sharedTemporal();
    const ending = new AbortController();
    let polls = 0;
    const failingOnce: Interceptor = (options, next) => {
      if (!options.method_definition.path.endsWith('History'))
        return new InterceptingCall(next(options));
      polls += 1;
      if (polls === 2 && moment === 'the retry') setImmediate(() => ending.abort());
      if (polls > 1 || moment === 'no request') return new InterceptingCall(next(options));
      return new InterceptingCall(next({ ...options, deadline: 0 }), {
        start: (metadata, _listener, start) =>
          start(metadata, {
            onReceiveStatus: (ended, pass) => {
              pass({ ...ended, code: status.UNAVAILABLE });
              if (moment === 'its pause') setImmediate(() => ending.abort());
            },
          }),
      });
    };
    const [channelArgs, interceptors] = [proxyChannelArgs(address), [...callRetries, failingOnce]];
    const connection = await Connection.connect({ address, channelArgs, interceptors });
    onTestFinished(() => connection.close());
    const client = new Client({ connection, namespace });
    const run = await client.workflow.start('any', { workflowId: moment, taskQueue: 'unserved' });
    const result = withOwnSignal(ending.signal, (own) => {
      if (moment === 'no request') ending.abort();
      return client.withAbortSignal(own, () => run.result());
    });
    await expect(result).rejects.toMatchObject({ cause: { code: status.CANCELLED } });
    expect(polls).toBe(moment === 'the retry' ? 2 : 1);
  },
);

test.each([
  ['True', true],
  ['YES', true],
  ['on', true],
  ['1', true],
  [undefined, true],
  ['', true],
  [' ', true],
  ['False', false],
])('with an API key and TEMPORAL_TLS=%j, TLS is %s', (value, isOn) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('TEMPORAL_API_KEY', 'key');
  vi.stubEnv('TEMPORAL_TLS', value);
  expect(Boolean(connectConfig().connectionOptions.tls)).toBe(isOn);
});

test.each([
  ['TEMPORAL_TLS', ['status', 'c1/m1']],
  ['TEMPORAL_TLS', ['control']],
  ['TEMPORAL_TLS_DISABLE_HOST_VERIFICATION', ['doctor']],
])('an unknown value of %s is refused by %j, and is not shown', async (name, args) => {
  const env = { [name]: 'enabled', TEMPORAL_ADDRESS: `127.0.0.1:${await freePort()}` };
  const { code, stderr } = await runCli(args, { env });
  expect(`${code} ${stderr}`).toMatch(new RegExp(`^2 error .variable.invalid.* ${name}:`));
  expect(stderr).not.toContain('enabled');
});

test('an empty variable is not the value of its option', async () => {
  const { stderr } = await runCli(['token', 'list'], {
    env: { QUORUMSHIFT_CONTROL_DIR: '', QUORUMSHIFT_CONTROL_CONFIG: '/nonexistent/control.yaml' },
  });
  expect(stderr).toContain('/nonexistent/control.yaml');
});

test('a misspelled variable has a warning without its value', () => {
  const known = { TEMPORAL_GRPC_META_A: 'b', TEMPORAL_FRONTEND_PORT_7233_TCP: 'c', HOME: '/' };
  const warnings = variableWarnings({ ...known, TEMPORAL_APIKEY: 'secret' });
  expect(warnings).toEqual([expect.stringMatching(/^TEMPORAL_APIKEY is unknown(?!.*secret)/)]);
});
