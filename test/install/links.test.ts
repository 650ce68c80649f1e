/** Root's writers, in a directory of the service's user that has a link to one of root's. */
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { openOutput } from '../../activities/hooks/hook-output.ts';
import { keepOutput } from '../../activities/server/server-output.ts';
import { appendKeys } from '../../control/signing/key-directory.ts';
import { prepareStoreFiles } from '../../control/store/store-files.ts';
import { changeFiles } from '../../install/change-files.ts';
import { writeDurably } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

function linked(name: string, target: string) {
  const root = mkdtempSync(join(tmpdir(), 'quorumshift-links-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [service, kept] = [join(root, 'service'), join(root, 'kept')];
  for (const directory of [service, kept]) mkdirSync(directory);
  chownSync(service, 65534, 65534);
  writeFileSync(join(kept, 'file'), 'kept');
  symlinkSync(`../kept/${target}`, join(service, name));
  return {
    service,
    texts: () => readdirSync(kept).map((one) => readFileSync(join(kept, one), 'utf8')),
  };
}

const install = (path: string, text: string | null = 'new') =>
  changeFiles([{ path, text, mode: 0o644 }]);

const refused = { code: 'path.foreign-link' };

describe.runIf(process.geteuid?.() === 0)('root [SITE-9]', () => {
  test.for<[string, string, string, (at: string) => Promise<unknown>]>([
    ['an installed file', 'token', 'file', (at) => install(`${at}/token`)],
    ['a new directory', 'keys', '', (at) => install(`${at}/keys/more/key`)],
    ['a removal', 'keys', '', (at) => install(`${at}/keys/file`, null)],
    ['a validator’s output', 'kv', '', (at) => keepOutput(`${at}/kv/file`, 'new')],
    ['a hook’s output', 'hooks.stdout', 'file', (at) => openOutput(`${at}/hooks`)],
    ['trusted keys', 'trusted-keys', 'absent', (at) => appendKeys(at, [])],
    ['the audit log', 'audit.head', 'file', async (at) => prepareStoreFiles(`${at}/control.db`)],
    ['a record', 'a.tmp', 'file', (at) => writeDurably(nodeFileLayer, `${at}/a`, Buffer.of(1))],
  ])('refuses the link for %s', async ([, name, target, write]) => {
    const { service, texts } = linked(name, target);
    await expect(write(service)).rejects.toMatchObject(refused);
    expect(texts()).toEqual(['kept']);
  });

  test.for(['log', 'log.tmp'])('replaces a link named %s', async (name) => {
    const { service, texts } = linked(name, 'file');
    await keepOutput(`${service}/log`, 'new');
    expect([readFileSync(`${service}/log`, 'utf8'), ...texts()]).toEqual(['new', 'kept']);
  });

  test('follows its own link, unless others may replace that', async () => {
    const { service, texts } = linked('keys', '');
    chownSync(service, 0, 65534);
    await install(`${service}/keys/file`);
    chmodSync(service, 0o775);
    await expect(install(`${service}/keys/file`, 'newer')).rejects.toMatchObject(refused);
    expect(texts()).toEqual(['new']);
  });
});
