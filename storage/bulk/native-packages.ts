/**
 * Loads all native packages in one place. Their loaders are long, and an `import` scans each loader
 * for export names, which would take a sixth of the time of a short command.
 */
import { createRequire } from 'node:module';

import type * as blakeHash from '@napi-rs/blake-hash';
import type * as checksums from '@node-rs/crc32';
import type * as lz4 from 'lz4-napi';

const load = createRequire(import.meta.url);

const blake = load('@napi-rs/blake-hash') as typeof blakeHash;

export const { Blake3Hasher } = blake;
export type Blake3Hasher = blakeHash.Blake3Hasher;
export const { crc32, crc32c } = load('@node-rs/crc32') as typeof checksums;

/** Loaded on first use, because the native addon does most of its work. */
export const lz4Package = () => load('lz4-napi') as typeof lz4;
