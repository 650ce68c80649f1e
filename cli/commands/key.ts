/** `quorumshift key create|enroll|list|revoke`: who may sign orders and health answers. */
import { existsSync } from 'node:fs';

import {
  appendKeys,
  createSigningKey,
  keyId,
  readTrustedKeys,
  signingKeyFile,
  trustedKeysFile,
  type TrustedKey,
} from '../../control/signing/key-directory.ts';
import { fail } from '../../core/errors.ts';
import { isName } from '../../core/ids.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

interface KeyOptions {
  readonly keyDir: string;
  readonly output: OutputFormat;
}

export async function create(
  name: string,
  options: KeyOptions & { readonly out?: string },
): Promise<void> {
  const { keyDir, out = keyDir } = options;
  const isFirst = !existsSync(trustedKeysFile(keyDir));
  if (!isFirst) await readTrustedKeys(keyDir);
  const made = await newKey({ role: 'orders', name }, out);
  await appendKeys(keyDir, [made]);
  print(options.output, { t: 'key', ...shown(made) }, () =>
    [
      `created key ${keyId(made.key)} of ${name} in ${signingKeyFile(out)}`,
      isFirst ? 'next: quorumshift key enroll <machine> --out <dir>' : copyText(keyDir),
    ].join('\n'),
  );
}

export async function enroll(
  name: string,
  options: KeyOptions & { readonly out: string },
): Promise<void> {
  const { keyDir, out } = options;
  const trusted = await readTrustedKeys(keyDir);
  const made = await newKey({ role: 'machine', name }, out);
  await appendKeys(
    out,
    // Its own line lets `setup` notice a key that has gone to the wrong machine.
    [...trusted.filter(({ role }) => role === 'orders'), made],
  );
  await appendKeys(keyDir, [made]);
  print(options.output, { t: 'key', ...shown(made) }, () =>
    [
      `enrolled machine ${name} with key ${keyId(made.key)}`,
      `move ${out} to that machine, and name it as "signing.keyDir" in the agent’s configuration`,
      workersText(keyDir),
    ].join('\n'),
  );
}

export async function list(options: KeyOptions): Promise<void> {
  const keys = (await readTrustedKeys(options.keyDir)).map(shown);
  print(options.output, { t: 'keys', keys }, () =>
    textTable([
      ['name', 'role', 'state', 'id'],
      ...keys.map(({ name, role, state, id }) => [name, role, state, id]),
    ]),
  );
}

export async function revoke(nameOrId: string, options: KeyOptions): Promise<void> {
  const { keyDir } = options;
  const trusted = await readTrustedKeys(keyDir);
  const meant = trusted.filter(({ name, key }) => [name, keyId(key)].includes(nameOrId));
  if (meant.length === 0) {
    const reason = `no key has the name or id "${nameOrId}": see "quorumshift key list"`;
    throw fail('usage.invalid', { reason });
  }
  const revoked = meant.map((key) => ({ ...key, isRevoked: true }));
  await appendKeys(keyDir, revoked);
  print(options.output, { t: 'keys', keys: revoked.map(shown) }, () =>
    [
      ...revoked.map(({ name, key }) => `revoked key ${keyId(key)} of ${name}`),
      ...(revoked.some(({ role }) => role === 'orders') ? [copyText(keyDir)] : []),
      ...(revoked.some(({ role }) => role === 'machine') ? [workersText(keyDir)] : []),
    ].join('\n'),
  );
}

async function newKey(of: Pick<TrustedKey, 'role' | 'name'>, out: string): Promise<TrustedKey> {
  if (!isName(of.name)) {
    const reason = `"${of.name}" is not a valid name: use letters, digits, ".", "_" and "-"`;
    throw fail('usage.invalid', { reason });
  }
  if (existsSync(signingKeyFile(out))) {
    const reason = `${signingKeyFile(out)} exists already: name a new directory with --out`;
    throw fail('usage.invalid', { reason });
  }
  return { ...of, key: await createSigningKey(out), isRevoked: false };
}

function copyText(keyDir: string): string {
  return `this takes effect on a machine when you copy ${trustedKeysFile(keyDir)} to it`;
}

function workersText(keyDir: string): string {
  return `if control workers run on other machines, copy ${trustedKeysFile(keyDir)} to them`;
}

function shown({ name, role, key, isRevoked }: TrustedKey) {
  return { name, role, state: isRevoked ? 'revoked' : 'valid', id: keyId(key), key };
}
