/** Takes a credential out of a file as people save it. No message quotes the file's content. */
import { createPrivateKey, X509Certificate } from 'node:crypto';

import { messageOf } from '../../core/errors.ts';
import { decodeText } from './text-file.ts';

export type CredentialKind = 'tokenFile' | 'caFile' | 'certFile' | 'keyFile';

/**
 * Returns nothing that is stored beside the credential.
 * @throws Error with the cause, as a sentence about `subject`
 */
export function credentialIn(kind: CredentialKind, bytes: Buffer, subject = 'it'): string {
  try {
    return extracted(kind, bytes);
  } catch (cause) {
    throw new Error(`${subject} ${messageOf(cause)}`, { cause });
  }
}

function extracted(kind: CredentialKind, bytes: Buffer): string {
  // The comments between the blocks of PEM may have any encoding.
  const text = bytes.toString(bytes[0] === 0xff ? 'utf16le' : 'utf8');
  if (kind === 'tokenFile') return tokenIn(text);
  // DER begins with a sequence and its length, which is short only for a small key.
  if (bytes[0] === 0x30 && ((bytes[1] ?? 0) > 0x7f || bytes[2] === 0x02)) {
    const tool = kind === 'keyFile' ? 'pkey' : 'x509';
    throw new Error(
      `is DER or PKCS #12, not PEM; convert it with "openssl ${tool} -inform der -in <file>" or "openssl pkcs12 -nodes -in <file>"`,
    );
  }
  if (kind === 'keyFile') return `${keyIn(text)}\n`;
  const certificates = certificatesIn(text);
  if (certificates === '') throw new Error('has no complete PEM certificate');
  requireParsed('certificate', () => new X509Certificate(certificates));
  return `${certificates}\n`;
}

/** Without a byte-order mark. @throws Error if it is neither UTF-8 nor UTF-16 */
export function plainText(bytes: Buffer): string {
  return decodeText(bytes).text.replace(/^\ufeff/, '');
}

/** Without the private keys that may be stored beside them. */
export function certificatesIn(text: string): string {
  return [...new Set(blocksIn(text, 'CERTIFICATE'))].join('\n');
}

/** Also as a line of a shell's variables. */
function tokenIn(text: string): string {
  const token = text
    .trim()
    .replace(/^(export +)?[A-Z_]*TOKEN=/, '')
    .replace(/^(["'])(.*)\1$/, '$2');
  if (/^[!-~]+$/.test(token) && !/["'`]|^\$/.test(token)) return token;
  throw new Error('must contain one token and nothing else');
}

function keyIn(text: string): string {
  if (/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/.test(text))
    throw new Error('has an encrypted key; decrypt it with "openssl pkey -in <file>"');
  const [key] = blocksIn(text, 'PRIVATE KEY');
  if (key === undefined) throw new Error('has no complete PEM private key');
  requireParsed('key', () => createPrivateKey(key));
  return key;
}

/** OpenSSL reads no block that is indented, as one from a YAML file is. */
function blocksIn(text: string, label: string): string[] {
  const blocks = text.matchAll(
    new RegExp(String.raw`-BEGIN ([\w ]*${label})-+([^-]+)-+END \1-`, 'g'),
  );
  return [...blocks].map(([, name, body = '']) =>
    [`-----BEGIN ${name}-----`, ...body.trim().split(/\s+/), `-----END ${name}-----`].join('\n'),
  );
}

function requireParsed(what: string, parse: () => unknown): void {
  try {
    parse();
  } catch {
    // OpenSSL's message names only its decoder.
    throw new Error(`has a damaged ${what}`);
  }
}
