/** Takes a credential out of a file as people save it. No message quotes the file's content. */
import { createPrivateKey, X509Certificate } from 'node:crypto';

import { messageOf } from '../../core/errors.ts';
import { decodeText, encodingOf } from './text-file.ts';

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
  // The comments between the blocks of PEM may have any encoding, and none of them is returned.
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (kind === 'tokenFile') return tokenIn(text);
  if (kind === 'keyFile') return keyIn(text);
  const certificates = parsedCertificates(text);
  if (certificates.length === 0) throw new Error(`has no PEM certificate; ${conversion('x509')}`);
  if (certificates.includes(null)) throw new Error('has a damaged or incomplete certificate');
  return `${certificatesIn(text)}\n`;
}

/** Without a byte-order mark. @throws Error if it is neither UTF-8 nor UTF-16 */
export function plainText(bytes: Buffer): string {
  return decodeText(bytes).text.replace(/^\ufeff/, '');
}

/** The valid ones, as OpenSSL writes them, and so without a private key that is beside them. */
export function certificatesIn(text: string): string {
  return [...new Set(parsedCertificates(text))].filter((one) => one !== null).join('\n');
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
  try {
    return createPrivateKey(unindented(text)).export({ type: 'pkcs8', format: 'pem' }).toString();
  } catch {
    // OpenSSL's message names only its decoder.
    throw new Error(
      text.includes('ENCRYPTED')
        ? 'has an encrypted key; decrypt it with "openssl pkey -in <file>"'
        : `has no complete and undamaged PEM private key; ${conversion('pkey')}`,
    );
  }
}

/** Null for a damaged one. Node reads only the first certificate of a text. */
function parsedCertificates(text: string): (string | null)[] {
  const blocks = unindented(text).split(/^(?=-----BEGIN )/m);
  return blocks
    .filter((block) => /^.*BEGIN .*CERTIFICATE-/.test(block))
    .map((block) => {
      try {
        return new X509Certificate(block).toString().trim();
      } catch {
        return null;
      }
    });
}

/** OpenSSL reads no block that is indented or folded, as one from a YAML file is. */
function unindented(text: string): string {
  return text.match(/-----[\w ]+-----|[^\s-]+/g)?.join('\n') ?? '';
}

function conversion(tool: string): string {
  return `convert DER with "openssl ${tool} -inform der -in <file>", or PKCS #12 with "openssl pkcs12 -nodes -in <file>"`;
}
