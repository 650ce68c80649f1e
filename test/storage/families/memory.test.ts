import { test } from 'vitest';

import { memoryFamily } from '../../../storage/families/memory/family.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { conformanceCases } from '../../../storage/testing/conformance.ts';

const noFiles = new Proxy<FileLayer>(nodeFileLayer, {
  get: (_target, call) => {
    throw new Error(`a file was used: ${String(call)}`);
  },
});

let places = 0;

test('the memory family passes the conformance suite without a file system [FAM-8]', async () => {
  for (const { run } of conformanceCases) {
    const uris = () => memoryFamily.expand(`memory://without-files-${++places}`);
    await run({ family: memoryFamily, uris, context: { files: noFiles } });
  }
});
