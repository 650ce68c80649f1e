/** Reads the list of free pages that a transaction has stored. */
import { readAt } from '../../../files/read-at.ts';
import type { BoltFile } from './bolt-file.ts';
import type { Extent } from './free-pages.ts';
import { pageHeaderBytes, readPageId } from './pages.ts';

/** A freelist with this count stores the real one in place of its first id. */
const longFreelist = 0xffff;

/** The ids as they are stored, which may be any numbers. @throws `data.corrupt` */
export async function listedPages(file: BoltFile, { page, pages }: Extent): Promise<Float64Array> {
  const { pageSize } = file.meta;
  const bytes = await readAt(file.handle, Buffer.alloc(pages * pageSize), page * pageSize);
  const isLong = bytes.readUInt16LE(10) === longFreelist;
  const start = pageHeaderBytes + (isLong ? 8 : 0);
  const length = isLong ? readPageId(bytes, pageHeaderBytes) : bytes.readUInt16LE(10);
  if (start + 8 * length > bytes.length)
    throw file.pages.damaged(page, 'its freelist does not fit in its pages');
  return Float64Array.from({ length }, (_, i) => readPageId(bytes, start + 8 * i));
}
