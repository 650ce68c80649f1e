/**
 * How commands find the `dev` that runs beside them, its store and its records: by a note in the
 * user's cache, named after the address at which they reach its Temporal server.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { productCache } from './product-cache.ts';

/** Where a development server listens when nothing is configured. */
export const defaultAddress = '127.0.0.1:7233';

export interface DevNote {
  readonly pid: number;
  /** Of its Temporal server, `host:port`. */
  readonly address: string;
  /** Of its agent. */
  readonly host: string;
  readonly stateDir: string;
  readonly controlDir: string;
}

/** Returns what takes the note back. */
export function noteDev(dev: DevNote): () => void {
  const file = fileOf(dev.address);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify(dev));
  return () => rmSync(file, { force: true });
}

/** Null where none runs for this user. */
export function devBeside(
  address = process.env['TEMPORAL_ADDRESS'] ?? defaultAddress,
): DevNote | null {
  try {
    const dev = JSON.parse(readFileSync(fileOf(address), 'utf8')) as DevNote;
    // One that was killed has left its note.
    const command = readFileSync(`/proc/${dev.pid}/cmdline`, 'utf8').split('\0');
    return command.includes('dev') ? dev : null;
  } catch {
    return null;
  }
}

function fileOf(address: string): string {
  const name = address.replace(/^localhost:/, '127.0.0.1:').replaceAll(/[^\w.-]/g, '_');
  return join(productCache(process.env), 'dev', `${name}.json`);
}
