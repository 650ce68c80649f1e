/** Temporal Cloud does not permit the operator service. */
import { InterceptingCall, status, type Interceptor } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { expect, onTestFinished, test } from 'vitest';

import { presentAttributes } from '../../client/temporal/search-attribute-types.ts';
import { searchAttributeNames } from '../../core/temporal/search-attributes.ts';
import { proxyChannelArgs } from '../../worker/temporal/grpc-proxy.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

const denying: Interceptor = (options, next) =>
  new InterceptingCall(next(options), {
    start: (metadata, _listener, start) => {
      const isDenied = options.method_definition.path.includes('OperatorService');
      start(metadata, {
        onReceiveStatus: (ended, pass) =>
          pass(isDenied ? { ...ended, code: status.PERMISSION_DENIED } : ended),
      });
    },
  });

test.skipIf(missing('temporal'))('search attributes need no operator service', async () => {
  const { address, namespace } = await sharedTemporal();
  const channelArgs = proxyChannelArgs(address);
  const connection = await Connection.connect({ address, channelArgs, interceptors: [denying] });
  onTestFinished(() => connection.close());
  const present = await presentAttributes(new Client({ connection, namespace }));
  expect([...present]).toEqual(searchAttributeNames.map((name) => [name, true]));
});
