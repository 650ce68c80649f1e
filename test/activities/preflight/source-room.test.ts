import { join } from 'node:path';

import { expect, test } from 'vitest';

import { sourceShortage } from '../../../activities/space/source-room.ts';
import { leaveFree } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { migrationInput } from '../steps/machine-driver.ts';
import { families, mountNew, planMachine } from './plan-machine.ts';

test.runIf(mayMount())(
  'a live move names the disk that no override can pass, unless its target shares the source’s [SPACE-8]',
  async () => {
    const { data, context } = await planMachine();
    const [old, stateDir] = [join(data, 'old'), join(data, 'state')];
    for (const disk of [old, stateDir]) await mountNew(disk, ['-t', 'tmpfs', '-o', 'size=16m']);
    const shortageWith = (target: string) => {
      const source = families.expand(`local://${old}/kv`);
      const input = migrationInput('m1', { source, target: families.expand(target) });
      const config = { ...context.config, stateDir };
      return sourceShortage({ ...context, config }, { input, mode: 'live' });
    };
    const elsewhere = `sqlite://${data}/second`;
    expect(await shortageWith(elsewhere)).toBeNull();

    await leaveFree(old, 3);
    expect(await shortageWith(elsewhere)).toMatchObject({
      text: expect.stringContaining(`${old} has 3`),
      mayFit: true,
    });
    expect(await shortageWith(`sqlite://${old}/second`)).toBeNull();

    // This disk lacks less than the source's, but even the migration's own files do not fit.
    await leaveFree(stateDir, 1);
    expect(await shortageWith(elsewhere)).toMatchObject({
      text: expect.stringContaining(`${stateDir} has 1`),
      mayFit: false,
    });
  },
);
