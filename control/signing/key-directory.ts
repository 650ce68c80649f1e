/**
 * A key directory has two files. `signing.key` is its owner's private Ed25519 key (PKCS #8, PEM).
 * `trusted-keys` lists public keys, one on each line:
 *
 *     orders <name> <key>       may sign orders
 *     machine <name> <key>      may sign the health answers of that machine
 *     revoked <name> <key>      may sign nothing, whatever other lines say
 *
 * A key is its 32 bytes in hexadecimal. Lines are only appended, so concurrent commands need no
 * lock. Both files are read for each use, so a change needs no restart.
 */
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { constants } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { fail, messageOf } from '../../core/errors.ts';
import { openGuarded, syncParent } from '../../storage/os/guarded-path.ts';
import { publicKeyOf } from './signatures.ts';

export interface TrustedKey {
  readonly role: 'orders' | 'machine';
  readonly name: string;
  readonly key: string;
  readonly isRevoked: boolean;
}

const linePattern = /^(orders|machine|revoked)\s+(\S+)\s+([0-9a-f]{64})$/;

/** The beginning of a key, by which people name it. */
export function keyId(key: string): string {
  return key.slice(0, 12);
}

export function signingKeyFile(keyDir: string): string {
  return join(keyDir, 'signing.key');
}

export function trustedKeysFile(keyDir: string): string {
  return join(keyDir, 'trusted-keys');
}

/** @throws `key.unusable` */
export async function readSigningKey(keyDir: string): Promise<KeyObject> {
  const file = signingKeyFile(keyDir);
  const text = await readKeyFile(file);
  try {
    const key = createPrivateKey(text);
    if (key.asymmetricKeyType === 'ed25519') return key;
  } catch {
    // OpenSSL's message names only its decoder.
  }
  throw fail('key.unusable', { file, reason: 'it is not an Ed25519 private key in PEM format' });
}

/** A fleet's file has thousands of lines, and is read for each health answer. */
let last: { readonly text: string; readonly keys: readonly TrustedKey[] } = { text: '', keys: [] };

/** In the order of their lines. @throws `key.unusable` */
export async function readTrustedKeys(keyDir: string): Promise<readonly TrustedKey[]> {
  const file = trustedKeysFile(keyDir);
  const text = await readKeyFile(file);
  if (text !== last.text) last = { text, keys: parseKeys(file, text) };
  return last.keys;
}

/** The public keys that may sign orders. */
export function orderKeys(keys: readonly TrustedKey[]): string[] {
  return keys.flatMap(({ role, key, isRevoked }) => (role === 'orders' && !isRevoked ? key : []));
}

/** The public keys that may answer for the machine. It has two while its key is rotated. */
export function machineKeys(keys: readonly TrustedKey[], host: string): string[] {
  const own = keys.filter(({ role, name }) => role === 'machine' && name === host);
  return own.flatMap(({ key, isRevoked }) => (isRevoked ? [] : key));
}

/** A bad line is an error, because it may have been meant to revoke a key. */
function parseKeys(file: string, text: string): TrustedKey[] {
  const lines = text.split('\n').flatMap((line, i) => {
    const said = line.replace(/#.*/, '').trim();
    if (said === '') return [];
    const [, role, name = '', key = ''] = linePattern.exec(said) ?? [];
    if (role !== undefined) return { role, name, key };
    const reason = `line ${i + 1} must be "orders", "machine" or "revoked", a name, and 64 hexadecimal digits`;
    throw fail('key.unusable', { file, reason });
  });
  const revoked = new Set(lines.flatMap(({ role, key }) => (role === 'revoked' ? key : [])));
  return lines.flatMap(({ role, name, key }) =>
    role === 'orders' || role === 'machine' ? { role, name, key, isRevoked: revoked.has(key) } : [],
  );
}

async function readKeyFile(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (cause) {
    const isMissing = (cause as NodeJS.ErrnoException).code === 'ENOENT';
    const reason = isMissing ? 'it does not exist' : messageOf(cause);
    throw fail('key.unusable', { file, reason }, { cause });
  }
}

/**
 * Durably writes a new private key, and never replaces one.
 * @returns its public key
 */
export async function createSigningKey(keyDir: string): Promise<string> {
  const { text, key } = newSigningKey();
  await mkdir(keyDir, { recursive: true });
  await writeSynced(signingKeyFile(keyDir), { text, flags: constants.O_EXCL, mode: 0o600 });
  return key;
}

/** The text of a `signing.key`, and its public key. */
export function newSigningKey(): { readonly text: string; readonly key: string } {
  const { privateKey } = generateKeyPairSync('ed25519');
  const text = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  return { text, key: publicKeyOf(privateKey) };
}

/** Durably appends the keys' lines. */
export async function appendKeys(keyDir: string, keys: readonly TrustedKey[]): Promise<void> {
  const file = trustedKeysFile(keyDir);
  await mkdir(keyDir, { recursive: true });
  const text = linesAfter(await readFile(file, 'utf8').catch(() => ''), keys);
  await writeSynced(file, { text, flags: constants.O_APPEND, mode: 0o644 });
}

/** What to append to a `trusted-keys`. A revoked key gets the line that revokes it. */
export function linesAfter(present: string, keys: readonly TrustedKey[]): string {
  const lines = keys.map(
    ({ role, name, key, isRevoked }) => `${isRevoked ? 'revoked' : role} ${name} ${key}\n`,
  );
  // An editor may have left the last line without its end.
  const isEnded = present === '' || present.endsWith('\n') || lines.length === 0;
  return `${isEnded ? '' : '\n'}${lines.join('')}`;
}

async function writeSynced(
  path: string,
  { text, flags, mode }: { readonly text: string; readonly flags: number; readonly mode: number },
): Promise<void> {
  const file = await openGuarded(path, constants.O_WRONLY | constants.O_CREAT | flags, mode);
  try {
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await syncParent(path);
}
