import { expect, test } from 'vitest';

import { missing } from '../setup/toolchain.ts';
import { Reader } from './reader.ts';
import { familiesOn, objectsIn, timeout } from './tutorial-checks.ts';

test.skipIf(missing('temporal') || missing('go'))(
  'the tutorial of a family installs it, and migrates there and back [FAM-6] [FAM-7]',
  { timeout },
  async () => {
    const reader = await Reader.open('docs/tutorials/own-family.md');
    await reader.follow('Migrate to LMDB');
    expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 lmdb']);
    await reader.follow('Migrate back');
    expect(await familiesOn(reader, 'n1')).toEqual(['kv/n1 local']);
    const checked = await reader.follow('Check that no write was lost');
    expect(objectsIn(checked)).toMatchObject([{ failed: 0, lost: 0 }]);
    await reader.finish();
  },
);
