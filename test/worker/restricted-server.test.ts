/** A Temporal server may deny some calls. Temporal Cloud does not permit the operator service. */
import { InterceptingCall, status, type Interceptor } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { expect, onTestFinished, test } from 'vitest';

import { isStoreless } from '../../client/temporal/recent-pollers.ts';
import { presentAttributes } from '../../client/temporal/search-attribute-types.ts';
import { searchAttributeNames } from '../../core/temporal/search-attributes.ts';
import { proxyChannelArgs } from '../../worker/temporal/grpc-proxy.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

const denying =
  (call: string): Interceptor =>
  (options, next) =>
    new InterceptingCall(next(options), {
      start: (metadata, _listener, start) => {
        const isDenied = options.method_definition.path.includes(call);
        start(metadata, {
          onReceiveStatus: (ended, pass) =>
            pass(isDenied ? { ...ended, code: status.PERMISSION_DENIED } : ended),
        });
      },
    });

async function clientWithout(call: string): Promise<Client> {
  const { address, namespace } = await sharedTemporal();
  const [channelArgs, interceptors] = [proxyChannelArgs(address), [denying(call)]];
  const connection = await Connection.connect({ address, channelArgs, interceptors });
  onTestFinished(() => connection.close());
  return new Client({ connection, namespace });
}

test.skipIf(missing('temporal'))('search attributes need no operator service', async () => {
  const present = await presentAttributes(await clientWithout('OperatorService'));
  expect([...present]).toEqual(searchAttributeNames.map((name) => [name, true]));
});

test.skipIf(missing('temporal'))(
  'a start expects a store if workers cannot be listed',
  async () => {
    expect(await isStoreless(await clientWithout('DescribeTaskQueue'))).toBe(false);
  },
);
