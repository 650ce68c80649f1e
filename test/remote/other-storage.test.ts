import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { otherStorageText } from '../../remote/machine/other-storage.ts';

test.for([
  ['storage "consul" {}', /"quorumshift migrate consul"/],
  ['{"backend": {"consul": {"path": "vault/"}}}', /"quorumshift migrate consul"/],
  ['storage "file" { path = "/d" }', /"file", which has no Raft log/],
  ['storage "raft" {}\nservice_registration "consul" {}', /^null$/],
] as const)('a Vault process with %j is explained by %s', async ([text, expected]) => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorumshift-storage-'));
  writeFileSync(join(cwd, 'vault.hcl'), text);
  const server = spawn('sh', ['-c', 'echo; read end', 'server', '-config=vault.hcl'], { cwd });
  onTestFinished(() => {
    server.kill();
    rmSync(cwd, { recursive: true });
  });
  await once(server.stdout, 'data');
  expect(String(await otherStorageText([server.pid ?? 0]))).toMatch(expected);
});
