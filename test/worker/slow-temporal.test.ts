import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { findTemporalBinary } from '../../worker/dev/temporal-server-source.ts';

test('a temporal that is too slow is not called broken, and no other is looked for', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-temporal-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const write = (name: string, script: string): void =>
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  write('slow', 'exec sleep 600');
  write('temporal', 'echo "temporal version 1.5.1 (Server 1.29.1, UI 2.42.1)"');
  const env = { PATH: directory, QUORUMSHIFT_TEMPORAL_BIN: join(directory, 'slow') };
  const found = findTemporalBinary({ env, install: true, log: () => {}, versionSeconds: 0.1 });
  await expect(found).rejects.toThrow(/has not printed its version within 0.1 s; if .* busy/);
});
