/** Finds every field of a bbolt file that a reader relies on, so that a test can damage each. */

export interface Field {
  readonly name: string;
  readonly at: number;
  readonly bytes: number;
}

type Layout = readonly (readonly [name: string, at: number, bytes: number])[];

const header: Layout = [
  ['page', 0, 8],
  ['kind', 8, 2],
  ['count', 10, 2],
  ['overflow', 12, 4],
];
const meta: Layout = [
  ['magic', 16, 4],
  ['version', 20, 4],
  ['page size', 24, 4],
  ['root', 32, 8],
  ['freelist', 48, 8],
  ['end', 56, 8],
  ['transaction', 64, 8],
  ['checksum', 72, 8],
];
const ofBranch: Layout = [
  ['position', 0, 4],
  ['key size', 4, 4],
  ['child', 8, 8],
];
const ofLeaf: Layout = [
  ['flags', 0, 4],
  ['position', 4, 4],
  ['key size', 8, 4],
  ['value size', 12, 4],
];
const ofBucket: Layout = [
  ['root', 0, 8],
  ['sequence', 8, 8],
];

function placed(part: string, layout: Layout, start: number): Field[] {
  return layout.map(([name, at, bytes]) => ({ name: `${part} ${name}`, at: start + at, bytes }));
}

/** @param file an intact one */
export function fieldsOf(file: Buffer): Field[] {
  const pageSize = file.readUInt32LE(24);
  const u32 = (at: number): number => file.readUInt32LE(at);
  function* ofNode(start: number, isInline = false): Generator<Field> {
    const isLeaf = file.readUInt16LE(start + 8) === 2;
    const part = isInline ? 'inline' : isLeaf ? 'leaf' : 'branch';
    yield* placed(part, header, start);
    for (let i = 0; i < file.readUInt16LE(start + 10); i += 1) {
      const element = start + 16 + 16 * i;
      const key = element + u32(element + (isLeaf ? 4 : 0));
      const value = key + u32(element + (isLeaf ? 8 : 4));
      yield* placed(part, isLeaf ? ofLeaf : ofBranch, element);
      yield { name: `${part} key`, at: value - 1, bytes: 1 };
      if (!isLeaf) yield* ofNode(u32(element + 8) * pageSize);
      else if (u32(element) === 1) {
        yield* placed('bucket', ofBucket, value);
        yield* u32(value) === 0 ? ofNode(value + 16, true) : ofNode(u32(value) * pageSize);
      }
    }
  }
  const newest = file.readBigUInt64LE(pageSize + 64) > file.readBigUInt64LE(64) ? pageSize : 0;
  return [
    ...placed('newer meta', meta, newest),
    ...placed('older meta', meta, pageSize - newest),
    ...ofNode(u32(newest + 32) * pageSize),
  ];
}

export function valueOf(file: Buffer, { at, bytes }: Field): bigint {
  return bytes === 8 ? file.readBigUInt64LE(at) : BigInt(file.readUIntLE(at, bytes));
}

/** @param isSummed whether a meta page gets the checksum of its new contents */
export function damaged(file: Buffer, field: Field, value: bigint, isSummed = false): Buffer {
  const copy = Buffer.from(file);
  const word = Buffer.alloc(8);
  word.writeBigUInt64LE(BigInt.asUintN(64, value));
  word.copy(copy, field.at, 0, field.bytes);
  if (!isSummed || !field.name.includes('meta')) return copy;
  const start = field.at - (field.at % 1024);
  let sum = 0xcbf29ce484222325n;
  for (const byte of copy.subarray(start + 16, start + 72))
    sum = BigInt.asUintN(64, (sum ^ BigInt(byte)) * 0x100000001b3n);
  copy.writeBigUInt64LE(sum, start + 72);
  return copy;
}
