import { expect, test } from 'vitest';

import { makeFor } from '../../../storage/binding/locations/instance-access.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';

test.each(['/data', '/data/b'])(
  '%s survives a power cut, although a killed attempt had created /data [OPS-1]',
  async (path) => {
    const files = new CrashFileLayer();
    await files.makeDirectory('/data');
    await makeFor(files, path, null);
    for (let seed = 0; seed < 50; seed += 1)
      expect(await files.afterCrash(seed).stat(path)).not.toBeNull();
  },
);
