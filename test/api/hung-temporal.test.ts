/** The API while its Temporal server accepts connections, but answers nothing. */
import { expect, onTestFinished, test } from 'vitest';

import { limits } from '../../api/limits.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';
import { ApiProcess } from './api-process.ts';

test.skipIf(missing('temporal'))(
  'while Temporal hangs, reads time out, and a freeze and an emergency stop are accepted [OPS-20] [OPS-21]',
  async () => {
    const server = await startTestServer();
    onTestFinished(() => server.kill());
    const api = await ApiProcess.start(server, { requestsPerMinute: 100_000 });
    onTestFinished(() => api.close());
    const line = { by: 'ann', action: 'start', subject: 'fleet/f', reason: 'r1: ', digests: [] };
    await api.store.audit.append({ ...line, id: 'fleet/f/r1/start' });
    const token = await api.token('view');
    process.kill(server.pid, 'SIGSTOP');

    const codes: unknown[] = [];
    const reads = Array.from({ length: limits.requests + 20 }, async () => {
      codes.push((await api.get('/v1/fleets/f', { token })).body['code']);
    });
    await eventually('the refusals', async () => codes.includes('api.overloaded'));
    const [freeze, stop] = await Promise.all([
      api.change('POST', '/v1/freezes', { body: { reason: 'an incident' } }),
      api.problem('POST', '/v1/fleets/f/stop', { body: { reason: 'an incident' } }),
    ]);
    expect(await api.ended(freeze.body.id)).toMatchObject({ state: 'done' });
    expect(stop.body).toMatchObject({ code: 'hold.kept' });
    await Promise.all(reads);
    expect(new Set(codes)).toEqual(new Set(['api.overloaded', 'temporal.unavailable']));
  },
);
