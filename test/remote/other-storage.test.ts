import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { otherStorageText } from '../../remote/machine/other-storage.ts';
import { idleProcess } from '../setup/idle-process.ts';

test.for([
  ['storage "consul" {}', /"quorumshift migrate consul"/],
  ['{"backend": {"consul": {"path": "vault/"}}}', /"quorumshift migrate consul"/],
  ['storage "file" { path = "/d" }', /"file", which has no Raft log/],
  ['storage "raft" {}\nservice_registration "consul" {}', /^null$/],
] as const)('a Vault process with %j is explained by %s', async ([text, expected]) => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorumshift-storage-'));
  writeFileSync(join(cwd, 'vault.hcl'), text);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const pid = await idleProcess({ cwd }, ['server', '-config=vault.hcl']);
  expect(String(await otherStorageText([pid]))).toMatch(expected);
});
