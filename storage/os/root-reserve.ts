/**
 * The blocks that ext2, ext3 and ext4 keep for root. Once root has used some of them, freed blocks
 * refill that reserve first. statfs(2) then reports 0 available blocks, but not how many are owed.
 */
import type { StatsFs } from 'node:fs';
import { open, readFile, stat } from 'node:fs/promises';

import type { RootReserve } from '../files/file-layer.ts';

const extMagic = 0xef53;

/** The default of mke2fs. */
const defaultShare = 0.05;

/** ext4 also keeps 2 % of the blocks from root, up to this many. */
const mostInternalBlocks = 4096;

/** Returns null if the owner of the path gets every block that is freed. */
export async function rootReserve(path: string, disk: StatsFs): Promise<RootReserve | null> {
  if (disk.type !== extMagic || disk.bavail > 0) return null;
  const { uid, dev } = await stat(path, { bigint: true });
  if (uid === 0n) return null;
  const device = `${(dev >> 8n) & 0xfffn}:${(dev & 0xffn) | ((dev >> 12n) & 0xfff00n)}`;
  const stored = await readSuperblock(device, dev).catch(() => null);
  const blocks =
    stored?.blocks ??
    (await readFile(`/sys/dev/block/${device}/size`, 'utf8').then(
      (sectors) => (Number(sectors) * 512) / disk.bsize,
      () => disk.blocks,
    ));
  const forRoot = stored?.uid === uid ? 0 : (stored?.reserved ?? blocks * defaultShare);
  const owed = Math.floor(forRoot + Math.min(blocks / 50, mostInternalBlocks)) - disk.bfree;
  return { owedBytes: Math.max(0, owed) * disk.bsize, isAssumed: stored === null };
}

interface Superblock {
  readonly blocks: number;
  readonly reserved: number;
  /** Another user who may use the reserve. */
  readonly uid: bigint;
}

/** Reads the device with that number, which usually only root may do. */
async function readSuperblock(device: string, dev: bigint): Promise<Superblock | null> {
  const mounts = (await readFile('/proc/self/mountinfo', 'utf8')).split('\n');
  const source = mounts
    .find((line) => line.split(' ')[2] === device)
    ?.split(' - ')[1]
    ?.split(' ')[1];
  for (const path of [`/dev/block/${device}`, source ?? '']) {
    const found = await stat(path, { bigint: true }).catch(() => null);
    if (found?.isBlockDevice() !== true || found.rdev !== dev) continue;
    const handle = await open(path, 'r');
    const bytes = Buffer.alloc(1024);
    try {
      await handle.read(bytes, 0, bytes.length, 1024);
    } finally {
      await handle.close();
    }
    const count = (low: number, high: number): number =>
      bytes.readUInt32LE(low) + bytes.readUInt32LE(high) * 2 ** 32;
    return {
      blocks: count(0x4, 0x150),
      reserved: count(0x8, 0x154),
      uid: BigInt(bytes.readUInt16LE(0x50)),
    };
  }
  return null;
}
