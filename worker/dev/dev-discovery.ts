/**
 * Lets commands find the local `dev` process, its store, records and keys. They read a file in the
 * user's cache, which is named after the address at which they reach its Temporal server.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import type { PostgresConfig } from '../../schemas/control-config.ts';
import { productCache } from './product-cache.ts';

/** Where a development server listens when nothing is configured. */
export const defaultAddress = '127.0.0.1:7233';

export interface DevNote {
  readonly pid: number;
  /** The address of its Temporal server, `host:port`. */
  readonly address: string;
  /** The machine name of its agent. */
  readonly host: string;
  readonly stateDir: string;
  readonly controlDir: string;
  readonly postgres?: PostgresConfig | undefined;
  /** The keys that it has made for itself, and the namespace that they are for. */
  readonly keys?: { readonly keyDir: string; readonly namespace: string } | undefined;
}

/** Returns a function that removes the file. */
export function noteDev(dev: DevNote): () => void {
  const file = fileOf(dev.address);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, JSON.stringify(dev));
  return () => {
    // The next `dev` may have started while this one was ending.
    if (devBeside(dev.address)?.pid === dev.pid) rmSync(file, { force: true });
  };
}

/** Null if this user has no `dev` running. */
export function devBeside(
  address = process.env['TEMPORAL_ADDRESS'] ?? defaultAddress,
): DevNote | null {
  try {
    const dev = JSON.parse(readFileSync(fileOf(address), 'utf8')) as DevNote;
    // A killed `dev` has left its file behind.
    const command = readFileSync(`/proc/${dev.pid}/cmdline`, 'utf8').split('\0');
    return command.includes('dev') ? dev : null;
  } catch {
    return null;
  }
}

/** Undefined unless this user's `dev` serves that namespace with keys of its own. */
export function devKeyDir(target: {
  readonly address: string;
  readonly namespace: string;
}): string | undefined {
  const keys = devBeside(target.address)?.keys;
  return keys?.namespace === target.namespace ? keys.keyDir : undefined;
}

function fileOf(address: string): string {
  const name = address.replace(/^localhost:/, '127.0.0.1:').replaceAll(/[^\w.-]/g, '_');
  return join(productCache(process.env), 'dev', `${name}.json`);
}
