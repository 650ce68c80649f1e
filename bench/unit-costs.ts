/** What the parts that no bulk work can do without cost on this machine, in processor seconds. */
import { randomBytes } from 'node:crypto';
import { closeSync, mkdtempSync, openSync, readdirSync, readSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { pack, unpack } from '../storage/bulk/lz4.ts';
import { Blake3Hasher, crc32c } from '../storage/bulk/native-packages.ts';
import { nodeFileLayer } from '../storage/files/node-file-layer.ts';
import { StreamedFile } from '../storage/files/streamed-file.ts';
import { writeBraftDirectory } from './braft-directory.ts';
import { quorumshift } from './cases.ts';
import { measure, median } from './measure.ts';
import type { PayloadKind } from './payload-source.ts';

const mebibyte = 1024 * 1024;
const pieceBytes = mebibyte / 2;
const leafBytes = 64 * 1024;
/** The least of so many rounds counts: what else runs on the machine only adds. */
const rounds = 5;

/** `start`: of one process. The others: of 1 GiB. */
export interface UnitCosts {
  readonly start: number;
  readonly read: number;
  readonly checksum: number;
  readonly digest: number;
  readonly pack: number;
  readonly unpack: number;
  /** Wall time, to write it durably. */
  readonly diskSeconds: number;
}

/** @param source a generated braft directory; `scratch`: a directory for files of its own */
export async function measureUnits(options: {
  readonly source: string;
  readonly kind: PayloadKind;
  readonly scratch: string;
}): Promise<UnitCosts> {
  const log = join(options.source, 'log');
  const segments = readdirSync(log).filter((name) => /^log_\d+_\d+$/.test(name));
  const pieces = segments.slice(0, 16).flatMap((name) => readPieces(join(log, name)));
  const each = (work: (piece: Buffer) => unknown) => async () => {
    for (const piece of pieces) await work(piece);
  };
  const bytes = pieces.length * pieceBytes;
  const gibibyte = async (work: () => Promise<void>) =>
    (await leastSeconds(work)) * ((1024 * mebibyte) / bytes);
  const packed: Buffer[] = [];
  for (const piece of pieces) packed.push(Buffer.from((await pack(piece)) ?? []));
  return {
    start: await startSeconds(options),
    diskSeconds: await diskSeconds(options.scratch),
    read: await gibibyte(async () => {
      for (const name of segments.slice(0, 16)) readPieces(join(log, name), pieces[0]);
    }),
    checksum: await gibibyte(each(crc32c)),
    digest: await gibibyte(
      each((piece) => {
        for (let at = 0; at < piece.length; at += leafBytes) {
          Blake3Hasher.deriveKey('bench', piece.subarray(at, at + leafBytes));
        }
      }),
    ),
    pack: await gibibyte(each(pack)),
    unpack: await gibibyte(async () => {
      for (const one of packed) if (one.length > 0) unpack(one, pieceBytes);
    }),
  };
}

/** The whole pieces of a file, each in memory of its own, or all in `target`. */
function readPieces(path: string, target?: Buffer): Buffer[] {
  const file = openSync(path, 'r');
  const pieces: Buffer[] = [];
  for (;;) {
    const piece = target ?? Buffer.allocUnsafeSlow(pieceBytes);
    if (readSync(file, piece, 0, pieceBytes, null) < pieceBytes) break;
    pieces.push(piece);
  }
  closeSync(file);
  return pieces;
}

async function leastSeconds(work: () => Promise<void>): Promise<number> {
  let least = Infinity;
  for (let round = 0; round < rounds; round += 1) {
    const before = process.cpuUsage();
    await work();
    const { user, system } = process.cpuUsage(before);
    least = Math.min(least, (user + system) / 1e6);
  }
  return least;
}

/** As bulk is written, with nothing to compute. `dd` takes longer: its memory has small pages. */
async function diskSeconds(scratch: string): Promise<number> {
  const path = join(scratch, 'written');
  const piece = randomBytes(mebibyte);
  const seconds: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const begun = performance.now();
    const file = await nodeFileLayer.open(path, 'create', { direct: true });
    const stream = new StreamedFile(file);
    for (let i = 0; i < 1024; i += 1) await stream.append(piece);
    await stream.flush();
    await file.sync();
    seconds.push((performance.now() - begun) / 1000);
    await stream.release();
    await file.close();
    rmSync(path);
  }
  return median(seconds);
}

/** Of an export with next to nothing to do. */
async function startSeconds({
  kind,
  scratch,
}: {
  readonly kind: PayloadKind;
  readonly scratch: string;
}): Promise<number> {
  const place = mkdtempSync(join(scratch, 'tiny-'));
  const directory = join(place, 'source');
  writeBraftDirectory({ directory, bytes: leafBytes, entryBytes: 1024, kind, seed: 1 });
  let least = Infinity;
  for (let round = 0; round < rounds; round += 1) {
    const script = quorumshift(`export "local://${directory}" --image "${place}/${round}"`);
    least = Math.min(least, (await measure({ script, scratch })).cpuSeconds);
  }
  rmSync(place, { recursive: true });
  return least;
}
