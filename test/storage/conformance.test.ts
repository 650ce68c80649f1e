import { rm } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, test } from 'vitest';

import type { Family } from '../../storage/contracts.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { anyStateFamily } from '../../storage/testing/any-state-family.ts';
import { conformanceCases } from '../../storage/testing/conformance.ts';
import { makeMemoryDirectory } from '../setup/memory-directory.ts';
import { isExhaustive } from '../setup/sampling.ts';

const families: readonly Family[] = defaultFamilies().families.map(anyStateFamily);

let root = '';
let places = 0;

beforeAll(async () => {
  root = await makeMemoryDirectory('quorumshift-conformance-');
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

describe.each(families)('family $name', (family) => {
  const uris = () => family.expand(`${family.name}://${join(root, family.name, String(++places))}`);
  const part = isExhaustive ? { index: 0, of: 1 } : { index: families.indexOf(family) % 3, of: 3 };
  for (const { name, clauses, run } of conformanceCases) {
    test(`${name} [${clauses.join('] [')}]`, () =>
      run({ family, uris, context: { files: nodeFileLayer }, part }));
  }
});
