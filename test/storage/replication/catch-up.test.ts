import { expect, test } from 'vitest';

import type { Instance } from '../../../storage/contracts.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { bringForward } from '../../../storage/replication/catch-up.ts';
import { appendOf } from '../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';

const local = createLocalFamily({ maxSegmentBytes: 400 });

/** Three entries that all logs have, and then `count` of this term. */
async function logWith(count: number, term: bigint): Promise<Instance> {
  const files = new CrashFileLayer(1);
  const instance = await local.open(local.expand('local:///log'), 'create', { files });
  await applyToInstance(instance, appendOf(0n, 3, 1n));
  if (count > 0) await applyToInstance(instance, appendOf(3n, count, term));
  return instance;
}

test.each([0, 1, 2].flatMap((stale) => [0, 1, 3].map((fresh) => ({ stale, fresh }))))(
  'a copy with $stale entries of a former leader gets exactly the $fresh of the new one',
  async ({ stale, fresh }) => {
    const [copy, source] = [await logWith(stale, 2n), await logWith(fresh, 3n)];
    expect(await bringForward(copy, source, { snapshot: 'require', maxBytes: null })).toBe(true);
    expect(await dumpState(copy)).toEqual(await dumpState(source));
  },
);
