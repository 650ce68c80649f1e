/** Measures the disk that holds a file, by reading that file past the page cache for 0.8 s. */
import { hugePage, hugePageBytes } from '../bulk/aligned-memory.ts';
import { fetchedBytes, type DiskSpeed } from '../os/disk-reads.ts';
import { directAlignment, type FileHandle, type FileLayer } from './file-layer.ts';

/** As many as libuv has threads. */
const lanes = 4;

/** A limited disk grants a burst first, which is not counted. */
const [burstMs, countedMs] = [100, 300];

/** Null if the file is too small, or cannot be read in this way. */
export async function measureDisk(files: FileLayer, path: string): Promise<DiskSpeed | null> {
  const file = await files.open(path, 'read', { direct: true }).catch(() => null);
  if (file === null) return null;
  try {
    if (file.descriptor === undefined || (await file.size()) < hugePageBytes) return null;
    const readsPerSecond = (await rateOf(file, directAlignment)) / directAlignment;
    const bytesPerSecond = await rateOf(file, hugePageBytes / lanes);
    return readsPerSecond > 0 && bytesPerSecond > 0 ? { readsPerSecond, bytesPerSecond } : null;
  } catch {
    return null;
  } finally {
    await file.close();
  }
}

/** The bytes per second of random reads of this length. */
async function rateOf(file: FileHandle, length: number): Promise<number> {
  const [memory, places] = [hugePage(), Math.floor((await file.size()) / length)];
  const readFor = async (ms: number): Promise<number> => {
    const [beganMs, before] = [performance.now(), fetchedBytes()];
    let bytes = 0;
    const lane = async (_: unknown, n: number): Promise<void> => {
      do {
        const position = length * Math.floor(Math.random() * places);
        const got = await file.read(memory, n * length, length, position);
        bytes += got;
      } while (performance.now() < beganMs + ms);
    };
    const ends = await Promise.allSettled(Array.from({ length: lanes }, lane));
    if (ends.some(({ status }) => status === 'rejected')) return 0;
    // The holes of a trimmed file are read without the disk.
    const fetched = Math.min(bytes, fetchedBytes() - before) || bytes;
    return (1000 * fetched) / (performance.now() - beganMs);
  };
  await readFor(burstMs);
  return readFor(countedMs);
}
