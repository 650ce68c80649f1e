import { expect, test } from 'vitest';

import { readHolder, writeHolder } from '../../../storage/binding/record/holder-file.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';

test('a path that looks like another line of the file stays a path', async () => {
  const files = new CrashFileLayer(1);
  const path = 'sqlite:///data/100%25\nholder process\r';
  const uris = { log: path, meta: path, snapshot: '' };
  await writeHolder(files, 'holder', { by: 'host', uris });
  expect(await readHolder(files, 'holder')).toEqual({ by: 'host', uris });
});
