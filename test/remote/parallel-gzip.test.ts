import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';

import { expect, test } from 'vitest';

import { parallelGzip } from '../../remote/parallel-gzip.ts';

const piece = 4 * 2 ** 20;

test.for([0, 1, piece, 2 * piece + 1])(
  'gzip unpacks %i bytes, whose number is in the trailer',
  async (length) => {
    const input = Buffer.alloc(length, randomBytes(1_000));
    const packed = await parallelGzip(input);
    const unpacked = execFileSync('gzip', ['-d'], { input: packed, maxBuffer: Infinity });
    expect(unpacked.equals(input)).toBe(true);
    expect(packed.readUInt32LE(packed.length - 4)).toBe(length);
    expect(packed.equals(await parallelGzip(input))).toBe(true);
  },
);
