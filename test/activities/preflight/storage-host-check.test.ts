/** What `doctor` and the page's machines say of a storage host. */
import { rm } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { checkMachine } from '../../../activities/preflight/machine-checks.ts';
import { makeHostPlace, startHost } from '../../host/support/host-process.ts';
import { planMachine } from './plan-machine.ts';

test.for(['SIGKILL', 'SIGTERM'] as const)(
  'a storage host that has ended by %s fails its check',
  async (signal) => {
    const { context } = await planMachine();
    const { stateDir } = context.config;
    const place = await makeHostPlace({ n1: 'local' }, () => ({ stateDir }));
    onTestFinished(() => rm(place.directory, { recursive: true }));
    const config = { ...context.config, hostAdminSocket: place.adminSocket };
    const measured = async (): Promise<string | undefined> =>
      (await checkMachine({ ...context, config })).find(
        ({ check }) => check === 'storage host answers',
      )?.measured;
    expect(await measured()).toBeUndefined();
    const host = await startHost(place);
    const [whileUp] = await Promise.allSettled([measured()]);
    await host.end(signal);
    expect(whileUp).toEqual({ status: 'fulfilled', value: 'it does' });
    expect(await measured()).toBe('it is not running');
  },
);
