/** Measures the disk that holds a file, by reading random parts of that file for about 0.8 s. */
import { hugePage, hugePageBytes } from '../bulk/aligned-memory.ts';
import { fetchedBytes, type DiskSpeed } from '../os/disk-reads.ts';
import { requestRange } from '../os/page-cache.ts';
import { directAlignment as pageBytes, type FileHandle, type FileLayer } from './file-layer.ts';

/** A limited disk grants a burst first, which is not counted. */
const [burstMs, countedMs] = [100, 300];

/** On a fast disk, more would only displace the server's pages from the cache. */
const mostRounds = 64;

/** With fewer requests at once, a busy processor would pass for a slow disk. */
const [pagesAtOnce, piecesAtOnce] = [128, 4];

/** Null if the file is too small, or cannot be read in this way. */
export async function measureDisk(files: FileLayer, path: string): Promise<DiskSpeed | null> {
  const opened: FileHandle[] = [];
  try {
    for (const direct of [true, false]) opened.push(await files.open(path, 'read', { direct }));
    const [direct, cached] = opened as [FileHandle, FileHandle];
    const [size, memory] = [await direct.size(), hugePage()];
    if (cached.descriptor === undefined || size < hugePageBytes) return null;
    const of = { size, memory };
    const requested = await rateOf(requestingPages(cached, cached.descriptor, of));
    const ofPages = requested.isMostlyFetched
      ? requested
      : await rateOf(reading(direct, { ...of, count: pagesAtOnce, length: pageBytes }));
    const length = hugePageBytes / piecesAtOnce;
    const { bytesPerSecond } = await rateOf(
      reading(direct, { ...of, count: piecesAtOnce, length }),
    );
    const readsPerSecond = ofPages.bytesPerSecond / pageBytes;
    return readsPerSecond > 0 && bytesPerSecond > 0 ? { readsPerSecond, bytesPerSecond } : null;
  } catch {
    return null;
  } finally {
    for (const file of opened) await file.close();
  }
}

/** Makes some reads at once, and returns their bytes. */
type Round = () => Promise<number>;

interface Room {
  readonly size: number;
  readonly memory: Uint8Array;
}

function anyPosition(size: number, length: number): number {
  return length * Math.floor(Math.random() * Math.floor(size / length));
}

/** It has more reads pending than libuv has threads, but does not bypass the cache. */
function requestingPages(file: FileHandle, descriptor: number, { size, memory }: Room): Round {
  const read = (position: number, n: number): Promise<number> => {
    requestRange(descriptor, position, pageBytes);
    return file.read(memory, n * pageBytes, pageBytes, position);
  };
  return () =>
    sumOf(Array.from({ length: pagesAtOnce }, (_, n) => read(anyPosition(size, pageBytes), n)));
}

async function sumOf(reads: readonly Promise<number>[]): Promise<number> {
  await Promise.allSettled(reads);
  return (await Promise.all(reads)).reduce((sum, bytes) => sum + bytes);
}

function reading(file: FileHandle, how: Room & { count: number; length: number }): Round {
  const { size, memory, count, length } = how;
  const read = (n: number) => file.read(memory, n * length, length, anyPosition(size, length));
  return () => sumOf(Array.from({ length: count }, (_, n) => read(n)));
}

interface Rate {
  readonly bytesPerSecond: number;
  readonly isMostlyFetched: boolean;
}

/** The kernel's count omits holes and cached pages, but may be missing. */
async function rateOf(round: Round): Promise<Rate> {
  const repeatFor = async (ms: number): Promise<Rate> => {
    const [beganMs, before] = [performance.now(), fetchedBytes()];
    let bytes = 0;
    for (let n = 0; n < mostRounds && performance.now() < beganMs + ms; n += 1)
      bytes += await round();
    const fetched = Math.min(bytes, fetchedBytes() - before);
    const bytesPerSecond = (1000 * (fetched || bytes)) / (performance.now() - beganMs);
    return { bytesPerSecond, isMostlyFetched: fetched > bytes / 2 };
  };
  await repeatFor(burstMs);
  return repeatFor(countedMs);
}
