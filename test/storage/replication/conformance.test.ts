import { rm } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { anyStateFamily } from '../../../storage/testing/any-state-family.ts';
import { storeCases } from '../../../storage/testing/conformance.ts';
import { pairFamily } from '../../../storage/testing/pair-family.ts';
import { isLong } from '../../setup/long.ts';
import { makeMemoryDirectory } from '../../setup/memory-directory.ts';
import { sample } from '../../setup/sampling.ts';

const families = defaultFamilies().families.map(anyStateFamily);
/**
 * In a long run every pair; else each family as the primary of one, and as the mirror of another.
 */
const pairs = families.flatMap((primary, i) =>
  families
    .filter((_, j) => isLong || j === (i + 1) % families.length)
    .map((mirror) => ({ name: `${primary.name} with ${mirror.name}`, primary, mirror })),
);

let root = '';
let places = 0;

beforeAll(async () => {
  root = await makeMemoryDirectory('quorumshift-pairs-');
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

describe.each(pairs)('dual write to $name', ({ primary, mirror }) => {
  const directory = ({ groupId }: { groupId?: string }) => join(root, groupId ?? 'none');
  const family = pairFamily({ primary, mirror, directory });
  const uris = () => {
    const groupId = String(++places);
    return { log: `pair:${groupId}`, meta: 'pair:', snapshot: 'pair:', groupId };
  };
  const index = pairs.findIndex((pair) => pair.primary === primary && pair.mirror === mirror);
  // With --all the pairs together see every two mutations in sequence; in a long run each sees all.
  const part = isLong ? { index: 0, of: 1 } : { index, of: pairs.length };
  for (const { name, clauses, run } of sample(storeCases, { oneIn: 3, turn: index })) {
    test(`${name} [FAM-4] [DUAL-1] [${clauses.join('] [')}]`, () =>
      run({ family, uris, context: { files: nodeFileLayer }, part }));
  }
});
