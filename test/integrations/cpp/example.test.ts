import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

import { beforeAll, describe, expect, test } from 'vitest';

import { makeHostPlace } from '../../host/support/host-process.ts';
import { started } from '../../host/support/hosts-of-a-test.ts';
import { missing } from '../../setup/toolchain.ts';
import { buildMs, cppPrograms } from './cpp-programs.ts';

describe.skipIf(missing('cpp'))('docs/integrate/cpp-client.md', () => {
  beforeAll(() => cppPrograms(), buildMs);

  test('its program keeps entries, and finds them when it runs again', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    await started(place);
    const { example } = await cppPrograms();
    const run = async () =>
      (await promisify(execFile)(example, [place.socket, 'kv', 'n1'])).stdout.trim().split('\n');
    expect(await run()).toEqual(['1 first', '2 second']);
    expect(await run()).toEqual(['1 first', '2 second', '3 first', '4 second']);
  });
});
