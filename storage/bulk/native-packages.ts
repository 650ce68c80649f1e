/**
 * Loads all native packages in one place. Their loaders are long, and an `import` scans each loader
 * for export names, which would take a sixth of the time of a short command.
 *
 * Digests use `@napi-rs/blake-hash`, because BLAKE3 takes less CPU than Node's SHA-256. The package
 * stays at 1.3.4, because 1.3.6 did not install for arm64.
 */
import { createRequire } from 'node:module';

import type * as blakeHash from '@napi-rs/blake-hash';
import type * as checksums from '@node-rs/crc32';
import type * as lz4 from 'lz4-napi';

const load = createRequire(import.meta.url);

const blake = load('@napi-rs/blake-hash') as typeof blakeHash;

/** The package declares Buffers, but Node-API accepts any Uint8Array as a Buffer. */
export interface Blake3Hasher extends blakeHash.Blake3Hasher {
  update(input: string | Uint8Array | number): this;
}

export const Blake3Hasher: {
  new (): Blake3Hasher;
  newKeyed(key: Buffer): Blake3Hasher;
  newDeriveKey(context: string): Blake3Hasher;
  deriveKey(context: string, bytes: Uint8Array): Buffer;
} = blake.Blake3Hasher;
export const { crc32, crc32c } = load('@node-rs/crc32') as typeof checksums;

/** Returns the LZ4 package. It is loaded on first use, because many commands do not need it. */
export const lz4Package = () => load('lz4-napi') as typeof lz4;
