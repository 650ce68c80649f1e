/** Recognizes a BoltDB file by the header of its first page. */
export const magic = 0xed0cdaed;

const magicOffset = 16;
export const headBytes = magicOffset + 4;

export function isBolt(bytes: Buffer): boolean {
  return bytes.length >= headBytes && bytes.readUInt32LE(magicOffset) === magic;
}
