import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { requireKeyPairs } from '../../../activities/server/key-pairs.ts';
import { messageOf } from '../../../core/errors.ts';
import { certificatesScript } from '../../e2e/machines/server-files.ts';
import { missing } from '../../setup/toolchain.ts';

const listener = (cert: string, key: string, more = ''): string =>
  `listener "tcp" { tls_cert_file = "${cert}", tls_key_file = "${key}" ${more} }`;

describe.skipIf(missing('openssl'))('a server whose keys were replaced', () => {
  let root: string;
  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), 'quorumshift-keys-'));
    const script = `${certificatesScript(['a', 'b'])}
      cat a.key a.pem ca.pem >all; head -c 80 a.key >cut
      openssl pkey -in a.key -aes128 -passout pass:secret -out locked`;
    execSync(script, { cwd: root, stdio: 'pipe' });
  });
  afterAll(() => rmSync(root, { recursive: true }));

  test.for([
    [[listener('a.pem', 'a.key'), listener('b.pem', 'b.key')], /^passed/],
    [[listener('all', 'all')], /^passed/],
    [[listener('a.pem', 'b.key'), listener('b.pem', 'b.key')], /b.key does not match .*a.pem$/],
    [[listener('a.pem', 'b.key', 'tls_disable = true')], /^passed/],
    [[listener('a.pem', 'cut')], /would not start/],
    [[listener('a.pem', 'locked')], /^not checked/],
    [['tls { defaults { cert_file = "a.pem", key_file = "b.key" } }'], /would not start/],
    [['cert_file = "a.pem"', '{"key_file": "b.key"}'], /would not start/],
    [['tls { cert_file = "a.pem", key_file = "b.key" }', 'tls { key_file = "a.key" }'], /^passed/],
  ] as const)('with %j: %s [SITE-3]', async ([texts, expected]) => {
    const config = { paths: [], files: texts.map((text) => ({ path: '', text })) };
    const running = { pid: process.pid, argv: [], cwd: join(root, 'tls'), startedMs: 0 };
    const found = requireKeyPairs({ config, running });
    expect(await found.then((doubt) => doubt?.warning ?? 'passed', messageOf)).toMatch(expected);
  });
});
