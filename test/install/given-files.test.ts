/** Files of variables and credentials, in the forms in which operators save them. */
import { execFileSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { agentTemporal } from '../../cli/enroll/agent-temporal.ts';
import { readGiven, readSecrets } from '../../cli/migrate/options.ts';
import { variablesIn } from '../../install/environment-file.ts';
import { askCluster } from '../../remote/ask-cluster.ts';
import type { Survey } from '../../remote/enrollment.ts';
import { shellCredentials } from '../../remote/shell-credentials.ts';
import { connectConfig } from '../../worker/temporal/connect-config.ts';
import { standIn, vault } from '../activities/members/stand-in-server.ts';
import { missing } from '../setup/toolchain.ts';

function fileWith(content: string | Buffer): string {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-given-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file'), content);
  return join(directory, 'file');
}

/**
 * Calls `agentTemporal` with an environment file of this text. `K` stands for the API key's name.
 */
function temporalEnv(text: string) {
  const file = fileWith(text.replace(/(?<=^|\s)K(?=\s*[=:])/, 'TEMPORAL_API_KEY'));
  const options = { controlConfig: '', output: 'text', address: 'a:1', temporalEnv: file } as const;
  return agentTemporal(options, { host: 'm1', survey: { files: {} } as Survey });
}

test.for([
  ['\ufeffK=abc\r\n', 'abc'],
  ['declare -x K="abc"', 'abc'],
  ['  export K = abc # prod\n\n# end', 'abc'],
  ['K=a#b==', 'a#b=='],
  ['K=Bearer YQ==', 'Bearer YQ=='],
  ["K='$a\\n #\nb' # it's", '$a\\n #\nb'],
  ['K="\\$a\\""', '$a"'],
] as const)('--temporal-env reads %j as %j', async ([text, value]) => {
  expect((await temporalEnv(text)).variables['TEMPORAL_API_KEY']).toBe(value);
});

test.for([
  'K: s3cret',
  'K=$s3cret',
  'K="${s3cret}"',
  'K=$(cat s3cret)',
  'K=`s3cret`',
  'K="s3cret\\n"',
  'K=s3cret\\\nmore',
  'K="s3cret',
  'K="s3"cret',
  'K=s3cret;',
  'K=s3cret B=1',
  's3cret',
  's3cret==',
])('--temporal-env refuses %j by the number of its line', async (line) => {
  const message = await temporalEnv(`# agents\nTEMPORAL_TLS=true\n${line}\n`).catch(String);
  expect(message).toContain('line 3 ');
  expect(message).not.toContain('cret');
});

test('an installed file is read as systemd reads it', () => {
  expect(variablesIn('A="a\\nb"\nB=b\\\nc # d\n')).toEqual({ A: 'a\\nb', B: 'bc # d' });
});

test.for(['"hvs.a="\n', 'VAULT_TOKEN=hvs.a=', "\ufeffexport VAULT_TOKEN='hvs.a='\r\n"])(
  'the token in %j is read',
  async (text) => {
    expect(await readSecrets({ tokenFile: fileWith(text) })).toEqual({ tokenFile: 'hvs.a=' });
  },
);

test.for(['"hvs.a', '{"token":"a"}', 'a\nb', ''])(
  'the token file %j is refused before a request',
  async (text) => {
    const [{ url, requests }, tokenFile] = [await standIn(vault()), fileWith(text)];
    await expect(askCluster({ kind: 'vault', url, tokenFile, timeoutSeconds: 60 })).rejects.toThrow(
      `${tokenFile} must contain one token`,
    );
    expect(requests).toEqual([]);
  },
);

test.for(['utf8', 'utf16le'] as const)(
  'a password in %s loses its byte-order mark',
  async (encoding) => {
    expect(await readGiven(fileWith(Buffer.from('\ufeff"pä" ', encoding)))).toBe('"pä" ');
  },
);

describe.skipIf(missing('openssl'))('PEM', () => {
  let [both, key, certificate] = ['', '', ''];
  beforeAll(() => {
    const words = 'req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout -'.split(' ');
    both = execFileSync('openssl', words, { stdio: 'pipe' }).toString();
    [key = '', certificate = ''] = both.split(/(?=-----BEGIN)/);
  });

  test('gives only what was asked for, even if it is indented [ENROLL-3]', async () => {
    const file = fileWith(both.replaceAll('\n', '\r\n    '));
    for (const env of [{ VAULT_CACERT: file }, { VAULT_CACERT_BYTES: both }])
      expect((await shellCredentials('vault', { tokenFile: '' }, env)).secrets).toEqual({
        caFile: certificate,
      });
    expect(await readSecrets({ caFile: file, certFile: file, keyFile: file })).toEqual({
      caFile: certificate,
      certFile: certificate,
      keyFile: key,
    });
    const folded = fileWith(Buffer.from(`\ufeff${both.replaceAll('\n', '\u00a0')}`, 'utf16le'));
    expect(await readSecrets({ caFile: folded, keyFile: folded })).toEqual({
      caFile: certificate,
      keyFile: key,
    });
    for (const form of [`PATH=${file}`, `DATA='${both}'`]) {
      const sent = JSON.stringify(await temporalEnv(`TEMPORAL_TLS_SERVER_CA_CERT_${form}`));
      expect(sent.match(/BEGIN \w+/g)).toEqual(['BEGIN CERTIFICATE']);
    }
  });

  test('that cannot be used is refused with its file and the cause', async () => {
    const locked = {
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-128-cbc',
      passphrase: 'a',
    } as const;
    for (const [kind, content, cause] of [
      ['caFile', new X509Certificate(certificate).raw, 'it has no PEM certificate; convert DER'],
      [
        'keyFile',
        createPrivateKey(key).export({ type: 'pkcs8', format: 'der' }),
        'it has no complete and undamaged PEM private key; convert DER',
      ],
      ['keyFile', createPrivateKey(key).export(locked), 'it has an encrypted key'],
      ['certFile', certificate.replace(/\n.*/, ''), 'it has a damaged or incomplete certificate'],
      ['caFile', certificate + certificate.slice(0, 99) + key, 'it has a damaged'],
      ['caFile', key, 'it has no PEM certificate'],
    ] as const) {
      const file = fileWith(content);
      await expect(readSecrets({ [kind]: file })).rejects.toThrow(
        `${file} cannot be read: ${cause}`,
      );
    }
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('TEMPORAL_TLS_SERVER_CA_CERT_PATH', fileWith(new X509Certificate(certificate).raw));
    expect(connectConfig).toThrow('/file: it has no PEM');
  });
});
