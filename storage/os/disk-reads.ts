/** What reading costs on a disk, and whether a read has reached it. */

export interface DiskSpeed {
  readonly readsPerSecond: number;
  readonly bytesPerSecond: number;
}

/** Reads or writes that the page cache does not absorb. */
export interface DiskWork {
  readonly requests: number;
  readonly bytes: number;
}

/** What cloud providers give a general-purpose volume at least. */
export const cloudDisk: DiskSpeed = { readsPerSecond: 3000, bytesPerSecond: 125e6 };

/** Such a disk has a limit for each, and the tighter one applies. */
export function diskMs({ requests, bytes }: DiskWork, disk: DiskSpeed): number {
  return 1000 * Math.max(requests / disk.readsPerSecond, bytes / disk.bytesPerSecond);
}

/**
 * The bytes that this process has fetched from disks; 0 if the kernel does not count them. Most
 * versions of OpenZFS count cached reads too (`zfs_read`), which only makes the callers cautious.
 */
export function fetchedBytes(): number {
  return process.resourceUsage().fsRead * 512;
}
