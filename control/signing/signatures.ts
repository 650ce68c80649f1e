/**
 * Ed25519 signatures of texts. A signature is `<public key>.<signature>`, in hexadecimal and
 * base64url. It covers a purpose and the text, so that it is valid for no other purpose.
 */
import { createPublicKey, sign, verify, type KeyObject } from 'node:crypto';

export interface Statement {
  readonly purpose: 'quorumshift-order/1' | 'quorumshift-health/1' | 'quorumshift-discovery/1';
  readonly text: string;
}

const signaturePattern = /^([0-9a-f]{64})\.([\w-]{86})$/;

export function publicKeyOf(privateKey: KeyObject): string {
  const { x = '' } = createPublicKey(privateKey).export({ format: 'jwk' });
  return Buffer.from(x, 'base64url').toString('hex');
}

export function signatureOf(statement: Statement, privateKey: KeyObject): string {
  const signature = sign(null, bytesOf(statement), privateKey);
  return `${publicKeyOf(privateKey)}.${signature.toString('base64url')}`;
}

/** The public key that has signed the statement, or null. It may not be a trusted one. */
export function signerOf(statement: Statement, signature: string): string | null {
  const [, hex, signed] = signaturePattern.exec(signature) ?? [];
  if (hex === undefined || signed === undefined) return null;
  const x = Buffer.from(hex, 'hex').toString('base64url');
  const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } });
  return verify(null, bytesOf(statement), key, Buffer.from(signed, 'base64url')) ? hex : null;
}

function bytesOf({ purpose, text }: Statement): Buffer {
  return Buffer.from(`${purpose}\n${text}`);
}
