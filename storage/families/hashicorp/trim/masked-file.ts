import type { ByteRange, FileHandle } from '../../../files/file-layer.ts';

const readOnly = (): Promise<void> => Promise.reject(new Error('a masked file is read-only'));

/** The file as it will read once it has these holes, which are in ascending order. */
export function maskedFile(file: FileHandle, holes: readonly ByteRange[]): FileHandle {
  return {
    async read(buffer, offset, length, position) {
      const got = await file.read(buffer, offset, length, position);
      const read = buffer.subarray(offset, offset + got);
      for (let i = firstEndingAfter(holes, position); ; i += 1) {
        const hole = holes[i];
        if (hole === undefined || hole.start >= position + got) return got;
        read.fill(0, Math.max(0, hole.start - position), Math.min(got, hole.end - position));
      }
    },
    size: () => file.size(),
    close: () => file.close(),
    write: readOnly,
    truncate: readOnly,
    sync: readOnly,
  };
}

function firstEndingAfter(holes: readonly ByteRange[], position: number): number {
  let low = 0;
  for (let high = holes.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((holes[middle]?.end ?? Infinity) > position) high = middle;
    else low = middle + 1;
  }
  return low;
}
