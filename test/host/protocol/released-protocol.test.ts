import { spawnSync } from 'node:child_process';

import { expect, test } from 'vitest';

// Each golden file is the output of `buf build host/proto --exclude-source-info`.
test.each(['1.10', '1.11'])('the protocol keeps every call and field of version %s', (version) => {
  const args = [
    'breaking',
    'host/proto',
    '--against',
    `test/golden/host-protocol-${version}.binpb`,
  ];
  const { status, stdout, stderr } = spawnSync('node_modules/.bin/buf', args, { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
});
