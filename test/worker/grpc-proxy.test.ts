import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

import { expect, onTestFinished, test, vi } from 'vitest';

import { proxyVariableFor } from '../../worker/temporal/grpc-proxy.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';

test.each([
  ['127.0.0.1:7233', '', 'direct'],
  ['localhost:7233', '', 'direct'],
  ['[::1]:7233', '', 'direct'],
  ['temporal.example:7233', '', 'proxy'],
  ['temporal.example:7233', '*', 'direct'],
  ['temporal.example:7233', 'other, .Example', 'direct'],
  ['temporal.example:7233', 'temporal.example:7233', 'direct'],
  ['temporal.example:7233', 'temporal.example:443,ample,', 'proxy'],
  ['192.0.2.7:7233', '192.0.2.0/24', 'direct'],
  ['192.0.2.7:7233', '192.0.3.0/24,192.0.2.0/99,2.7', 'proxy'],
  ['[2001:db8::7]:7233', '2001:db8::/32', 'direct'],
])('the way to %s with NO_PROXY="%s" is %s', (address, list, way) => {
  for (const name of ['NO_PROXY', 'no_proxy']) {
    const variable = proxyVariableFor(address, { https_proxy: 'http://proxy', [name]: list });
    expect(variable).toBe(way === 'proxy' ? 'https_proxy' : null);
  }
});

test.skipIf(missing('temporal'))(
  'a server on this machine is started and reached without the proxy',
  async () => {
    let asked = 0;
    const proxy = createServer((socket) => {
      asked += 1;
      socket.resetAndDestroy();
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void proxy.close());
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('grpc_proxy', `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    for (const name of ['no_grpc_proxy', 'no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');

    const server = await startTestServer();
    onTestFinished(() => server.kill());
    await (await connectClient(server)).connection.close();

    expect(asked).toBe(0);
  },
);
