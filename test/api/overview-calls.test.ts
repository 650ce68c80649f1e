import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';
import { Client, Connection } from '@temporalio/client';
import { expect, onTestFinished, test } from 'vitest';

import { createApiServer } from '../../api/api-server.ts';
import { openControlStore } from '../../control/store/control-store.ts';
import { proxyChannelArgs } from '../../worker/temporal/grpc-proxy.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))('many viewers of the overview cost one reading', async () => {
  const { address, namespace } = await sharedTemporal();
  let lists = 0;
  const counting: Interceptor = (options, next) => {
    if (options.method_definition.path.endsWith('/ListWorkflowExecutions')) lists += 1;
    return new InterceptingCall(next(options));
  };
  const channelArgs = proxyChannelArgs(address);
  const connection = await Connection.connect({ address, channelArgs, interceptors: [counting] });
  const controlDir = await mkdtemp(join(tmpdir(), 'quorumshift-overview-'));
  const store = await openControlStore({ controlDir });
  const temporal = new Client({ connection, namespace });
  const options = { temporal, address, store, authentication: 'off', perMinute: 1000 } as const;
  const { app } = await createApiServer(options);
  onTestFinished(async () => {
    await app.close();
    await Promise.all([connection.close(), store.close()]);
    await rm(controlDir, { recursive: true });
  });
  const answers = await Promise.all(Array.from({ length: 20 }, () => app.inject('/v1/overview')));
  expect(new Set(answers.map(({ statusCode }) => statusCode))).toEqual(new Set([200]));
  // The open and the ended runs of three kinds.
  expect(lists).toBe(6);
});
