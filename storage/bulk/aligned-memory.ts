/**
 * Memory for direct writes, in huge pages if the kernel has any. The disk then gets 2 MiB as one
 * piece instead of 512 pieces, for which many disks need several requests.
 */
import koffi from 'koffi';

import { libcFunction } from '../os/libc.ts';

export const hugePageBytes = 2 * 1024 * 1024;

/** <sys/mman.h> */
const MADV_HUGEPAGE = 14;

const madvise = libcFunction('int madvise(void *at, size_t bytes, int advice)');

/** One huge page of memory, not cleared. The memory around it is never touched. */
export function hugePage(): Uint8Array {
  const around = Buffer.allocUnsafeSlow(2 * hugePageBytes);
  const start = hugePageBytes - Number(koffi.address(around) % BigInt(hugePageBytes));
  const page = around.subarray(start, start + hugePageBytes);
  // This is only advice. If the kernel ignores it, the memory has small pages.
  madvise(page, page.length, MADV_HUGEPAGE);
  return page;
}
